//! The host of an ACL: any, an address, or a network in CIDR notation (KIP-1276, metadata.version 4.4-IV1).

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::WILDCARD;

/// Clients that an ACL is about, by address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HostPattern {
    /// Every client.
    Any,
    /// The clients of an IPv4 network: its bits, and which of them count.
    V4(u32, u32),
    /// The clients of an IPv6 network.
    V6(u128, u128),
    /// No client: a text that is neither address nor network. Kafka stores such ACLs and resolves no names.
    Nobody,
}

impl HostPattern {
    /// Reads the host of a stored ACL.
    ///
    /// Two spellings of one address are the same here. Kafka compares addresses as text, so that `::1` never matches there.
    #[must_use]
    pub fn new(text: &str) -> HostPattern {
        if text == WILDCARD {
            return HostPattern::Any;
        }
        if text.contains('/') {
            return HostPattern::network(text).unwrap_or(HostPattern::Nobody);
        }
        match text.parse().map(|address: IpAddr| address.to_canonical()) {
            Ok(IpAddr::V4(address)) => HostPattern::V4(address.to_bits(), u32::MAX),
            Ok(IpAddr::V6(address)) => HostPattern::V6(address.to_bits(), u128::MAX),
            Err(_) => HostPattern::Nobody,
        }
    }

    /// Reads `address/length`.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn network(text: &str) -> Result<HostPattern, String> {
        let (address, length) = text.split_once('/').ok_or_else(|| format!("Could not parse [{text}]"))?;
        let is_v6 = address.contains(':');
        let bits = if is_v6 { 128 } else { 32 };
        let digits = Some(length).filter(|text| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()));
        let length = digits.and_then(|text| text.parse::<u32>().ok()).filter(|length| *length <= bits);
        let length = length.ok_or_else(|| format!("the prefix length of [{text}] is not in the range [0,{bits}]"))?;
        if is_v6 {
            let address = address.parse::<Ipv6Addr>().ok().filter(|address| address.to_ipv4_mapped().is_none());
            let address = address.ok_or_else(|| format!("Could not parse [{text}]"))?;
            let mask = u128::MAX.checked_shl(128 - length).unwrap_or(0);
            return Ok(HostPattern::V6(address.to_bits() & mask, mask));
        }
        let address = address.parse::<Ipv4Addr>().map_err(|_| format!("Could not parse [{text}]"))?;
        let mask = u32::MAX.checked_shl(32 - length).unwrap_or(0);
        Ok(HostPattern::V4(address.to_bits() & mask, mask))
    }

    /// Whether a client at `address`, in canonical form, is meant.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        match (self, address) {
            (HostPattern::Any, _) => true,
            (HostPattern::V4(network, mask), IpAddr::V4(address)) => address.to_bits() & mask == *network,
            (HostPattern::V6(network, mask), IpAddr::V6(address)) => address.to_bits() & mask == *network,
            (HostPattern::V4(..) | HostPattern::V6(..) | HostPattern::Nobody, _) => false,
        }
    }
}
