//! Groups of people, which ACLs name as `Group:NAME`, and the file that lists their members.

use std::collections::BTreeMap;

use super::Principal;

/// A group that a caller belongs to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Membership {
    /// The group as ACLs name it.
    pub group: Principal,
    /// Whether a trusted source states it. Otherwise only the group's denials hold.
    pub is_proven: bool,
}

/// The groups of each principal, as `ottla.groups.file` lists them.
#[derive(Default, Debug)]
pub struct Members(BTreeMap<Principal, Vec<Membership>>);

/// The number of a line that cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {0} is not of the form GROUP=User:NAME;User:NAME")]
pub struct MembersFault(pub usize);

impl Membership {
    /// Returns the proven membership in the group `name`.
    #[must_use]
    pub fn of(name: &str) -> Membership {
        Membership { group: Principal::new("Group", name), is_proven: true }
    }
}

impl Members {
    /// Reads lines of a group, `=`, and its members as in `super.users`. Several lines of one group add up.
    ///
    /// # Errors
    /// A line has another form. A member that is skipped could escape a denial.
    pub fn parse(text: &str) -> Result<Members, MembersFault> {
        let mut members = Members::default();
        for (index, line) in text.lines().map(str::trim).enumerate() {
            if !line.is_empty() && !line.starts_with('#') {
                members.add(line).ok_or(MembersFault(index + 1))?;
            }
        }
        Ok(members)
    }

    fn add(&mut self, line: &str) -> Option<()> {
        let (group, users) = line.split_once('=').filter(|(group, _)| !group.is_empty())?;
        let membership = Membership::of(group.strip_prefix("Group:").unwrap_or(group).trim());
        for user in users.split(';').map(str::trim).filter(|user| !user.is_empty()) {
            let name = user.strip_prefix("User:")?.trim();
            // These are a wildcard, a wrong separator, and a comment behind a name.
            if name == "*" || name.contains("User:") || name.contains(" #") {
                return None;
            }
            self.0.entry(Principal::user(name)).or_default().push(membership.clone());
        }
        Some(())
    }

    /// Returns each group with each of its members.
    pub fn pairs(&self) -> impl Iterator<Item = (&Principal, &Principal)> {
        self.0.iter().flat_map(|(member, memberships)| memberships.iter().map(move |one| (&one.group, member)))
    }

    /// Returns the groups of a principal.
    #[must_use]
    pub fn groups_of(&self, principal: &Principal) -> &[Membership] {
        self.0.get(principal).map_or(&[], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_add_up_and_names_may_be_subjects_of_certificates() {
        let members =
            Members::parse("# teams\r\nops = User:a; User:CN=b,O=shop;\r\n\nGroup:dev=User:a\nnone=").unwrap();
        assert_eq!(members.groups_of(&Principal::user("a")), ["ops", "dev"].map(Membership::of));
        assert_eq!(members.groups_of(&Principal::user("CN=b,O=shop")), [Membership::of("ops")]);
    }

    #[test]
    fn line_that_would_miss_a_member_is_refused() {
        for line in ["ops", "=User:a", "ops=a", "ops=User:a,User:b", "ops=Group:dev", "ops=User:*", "ops=User:a # b"] {
            assert_eq!(Members::parse(&format!("\n{line}")).unwrap_err(), MembersFault(2), "{line}");
        }
    }
}
