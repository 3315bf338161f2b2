//! A plan as the config of a view has it.
//!
//! Each term repeats its type, so the JSON of a wide table's plan would exceed the size of a record, and is compressed. A release
//! that changes only the settings of a view passes these bytes on as they are, even if it could not run them.

use super::operators::StoredPlan;
use crate::error::{Checked, SqlError};
use crate::view::state::digest;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use data_encoding::HEXLOWER;
use ottla_wire::codec::{Codec, Compression, decompress};
use serde::{Deserialize, Serialize};
use std::fmt::Display;

/// It rises only if the JSON of an earlier plan would mean something else. Each later release runs all earlier versions.
const PLAN_VERSION: u32 = 1;

const JSON_BYTES_MAX: usize = 256 << 20;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct PackedPlan {
    version: u32,
    /// The JSON of a [`StoredPlan`], compressed and in Base64.
    zstd: String,
}

impl PackedPlan {
    /// Fails for a plan that a start could not read.
    pub(crate) fn of(plan: &StoredPlan) -> Checked<PackedPlan> {
        let refusal = |why: &dyn Display| SqlError::new(format!("the plan of the view cannot be stored: {why}"));
        let json = serde_json::to_vec(plan).map_err(|why| refusal(&why))?;
        let mut bytes = Vec::new();
        Compression::of(Codec::Zstd).compress(&json, &mut bytes).map_err(|why| refusal(&why))?;
        let packed = PackedPlan { version: PLAN_VERSION, zstd: BASE64_URL_SAFE_NO_PAD.encode(bytes) };
        packed.read().map_err(|why| refusal(&why))?;
        Ok(packed)
    }

    pub(crate) fn unpack(&self) -> Checked<StoredPlan> {
        self.read().map_err(|why| {
            SqlError::new(format!(
                "the stored plan cannot be used: {why}. If a later release has created the view, upgrade this one. Otherwise REFRESH the view"
            ))
        })
    }

    /// Returns what the state notes as its plan. It depends only on the stored bytes, so it is the same in each release.
    pub(crate) fn signature(&self) -> String {
        HEXLOWER.encode(&digest(self.zstd.as_bytes()))
    }

    fn read(&self) -> Checked<StoredPlan> {
        if self.version != PLAN_VERSION {
            return Err(SqlError::new(format!("its version {} is unknown", self.version)));
        }
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(&self.zstd).map_err(SqlError::new)?;
        let mut json = Vec::new();
        decompress(Codec::Zstd, &bytes, JSON_BYTES_MAX, &mut json).map_err(SqlError::new)?;
        let plan: StoredPlan = serde_json::from_slice(&json).map_err(SqlError::new)?;
        Some(plan).filter(StoredPlan::is_connected).ok_or_else(|| SqlError::new("its operators do not fit together"))
    }
}
