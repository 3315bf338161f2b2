//! Members of a group, removed from outside.

use super::MemberDescription;
use crate::admin::{Admin, Delete, item, read};
use crate::cluster::{RequestError, Route};
use ottla_messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use std::borrow::Cow;

/// What the broker logs as the reason why a member left.
const REASON: &str = "member was removed by an admin";

/// Members of a classic group. One that still runs joins again.
#[derive(Clone, Debug)]
pub struct Members {
    group: String,
    members: Vec<MemberIdentity<'static>>,
}

impl Members {
    /// No member of this group yet.
    pub fn of(group: impl Into<String>) -> Members {
        Members { group: group.into(), members: Vec::new() }
    }

    /// Adds the member with this id.
    #[must_use]
    pub fn with_id(self, id: impl Into<String>) -> Members {
        self.and(id.into(), None)
    }

    /// Adds the static member with this `group.instance.id`.
    #[must_use]
    pub fn with_instance(self, instance: impl Into<String>) -> Members {
        self.and(String::new(), Some(instance.into()))
    }

    /// Adds a member as its group is described: by its `group.instance.id` if it is static.
    #[must_use]
    pub fn with(self, member: &MemberDescription) -> Members {
        match &member.instance {
            Some(instance) => self.with_instance(instance),
            None => self.with_id(&member.id),
        }
    }

    fn and(mut self, id: String, instance: Option<String>) -> Members {
        self.members.push(MemberIdentity {
            member_id: id.into(),
            group_instance_id: instance.map(Cow::Owned),
            reason: Some(REASON.into()),
        });
        self
    }
}

impl Delete for Members {
    type Deleted = ();

    /// Removes the members that are mentioned. Fails with the first that the coordinator does not remove.
    async fn delete(self, admin: &Admin) -> Result<(), RequestError> {
        let request = LeaveGroupRequest {
            group_id: self.group.as_str().into(),
            members: self.members,
            ..LeaveGroupRequest::default()
        };
        let reply = admin.ask(&Route::Group(self.group.clone()), &request).await?;
        let response = read(&reply)?;
        item(format_args!("group {}", self.group), response.error_code, None)?;
        for member in &response.members {
            let name = member.group_instance_id.as_deref().unwrap_or(&member.member_id);
            item(format_args!("member {name} of group {}", self.group), member.error_code, None)?;
        }
        Ok(())
    }
}
