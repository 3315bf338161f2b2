//! The racks of clients by their addresses (`ottla.rack.subnets`).

use crate::acl::HostPattern;
use core::net::IpAddr;
use ottla_host::setting::Fault;
use std::cmp::Reverse;
use std::sync::Arc;

/// The name of the setting.
pub const RACK_SUBNETS: &str = "ottla.rack.subnets";

/// Subnets with their racks, the smallest subnet first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RackSubnets(Vec<(HostPattern, Arc<str>)>);

impl RackSubnets {
    /// Reads `10.0.1.0/24:a,fd00:1::/64:a`.
    ///
    /// # Errors
    /// An entry has another form, or a subnet has two racks.
    pub fn parse(text: &str) -> Result<RackSubnets, Fault> {
        let mut subnets: Vec<(HostPattern, Arc<str>)> = Vec::new();
        for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            let wrong = |why: &str| Fault(format!("Invalid value {entry} for configuration {RACK_SUBNETS}: {why}"));
            let (subnet, rack) =
                split(entry).ok_or_else(|| wrong("write SUBNET/LENGTH:RACK, such as 10.0.1.0/24:eu-west-1a"))?;
            let subnet = HostPattern::network(subnet).map_err(|why| wrong(&why))?;
            if let Some((_, other)) = subnets.iter().find(|(known, other)| *known == subnet && **other != *rack) {
                return Err(wrong(&format!("this subnet is already in rack {other}")));
            }
            subnets.push((subnet, rack.into()));
        }
        subnets.sort_by_key(|(subnet, _)| Reverse(prefix_length(*subnet)));
        Ok(RackSubnets(subnets))
    }

    /// Returns whether no subnet has a rack.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the rack of the smallest subnet that contains `address`.
    #[must_use]
    pub fn rack_of(&self, address: IpAddr) -> Option<&Arc<str>> {
        let address = address.to_canonical();
        self.0.iter().find(|(subnet, _)| subnet.contains(address)).map(|(_, rack)| rack)
    }
}

/// Splits at the first colon after the slash, because IPv6 addresses and racks may contain colons.
fn split(entry: &str) -> Option<(&str, &str)> {
    let slash = entry.find('/')?;
    let (subnet, rest) = entry.split_at(slash + entry[slash..].find(':')?);
    Some((subnet.trim(), rest[1..].trim())).filter(|(_, rack)| !rack.is_empty())
}

fn prefix_length(subnet: HostPattern) -> u32 {
    match subnet {
        HostPattern::V4(_, mask) => mask.count_ones(),
        HostPattern::V6(_, mask) => mask.count_ones(),
        HostPattern::Any | HostPattern::Nobody => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::RackSubnets;

    #[test]
    fn smallest_subnet_decides_and_other_addresses_have_no_rack() {
        let subnets = RackSubnets::parse("10.0.0.0/8:a, 10.0.2.0/24:b, fd00:1::/64:/eu/c:1").unwrap();
        let rack = |address: &str| subnets.rack_of(address.parse().unwrap()).map(|rack| &**rack);
        let racks = ["10.0.1.7", "10.0.2.7", "::ffff:10.0.2.7", "fd00:1::7", "11.0.0.1"].map(rack);
        assert_eq!(racks, [Some("a"), Some("b"), Some("b"), Some("/eu/c:1"), None]);
    }

    #[test]
    fn entry_without_subnet_or_rack_is_refused_and_so_is_a_subnet_in_two_racks() {
        for text in ["10.0.0.1:a", "10.0.0.0/8", "10.0.0.0/8:", "10.0.0.0/33:a", "a/8:a", "10.0.0.0/8:a,10.1.0.0/8:b"] {
            assert!(RackSubnets::parse(text).is_err(), "{text}");
        }
    }
}
