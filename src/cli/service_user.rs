//! Finds the files of a configuration that root can read, but the service cannot. Such a file stops
//! the node at its next start, which may be months after the file was replaced.
//!
//! The service's user is the owner of `storage.data_dir`. The package creates that folder on every
//! host.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use zkpnet_config::{Loaded, Origin};

pub(super) struct Unreadable {
    pub(super) found: String,
    pub(super) advice: String,
}

/// The files that the service's user may not read. Empty unless root asks: any other user has
/// already opened them as itself.
pub(super) fn unreadable_files(loaded: &Loaded) -> Vec<Unreadable> {
    let Some(user) = User::owner_of(&loaded.config.storage.data_dir) else { return Vec::new() };
    let configuration = loaded.origins.values().find_map(|origin| match origin {
        Origin::File { file, .. } => Some(file.as_str()),
        _ => None,
    });
    let files: BTreeSet<&str> = loaded.files_read().chain(configuration).collect();
    let name = &user.name;
    let describe = |file| Unreadable {
        found: format!("the service's user {name} cannot read {file}, so the node will not start"),
        advice: format!(
            "give the file the group {} (chgrp) and the mode 0640 (chmod), and let {name} enter \
             its folders",
            user.group_name
        ),
    };
    user.refused(files).into_iter().map(describe).collect()
}

#[derive(Debug, PartialEq, Eq)]
struct User {
    name: String,
    group_name: String,
    id: u32,
    group: u32,
    other_groups: Vec<u32>,
}

impl User {
    /// `None` if the folder is missing or root's.
    fn owner_of(folder: &Path) -> Option<Self> {
        let (id, group) = owner(folder).filter(|(id, _)| *id != 0)?;
        let [users, groups] =
            ["/etc/passwd", "/etc/group"].map(|file| fs::read_to_string(file).unwrap_or_default());
        Some(Self::described(id, group, &users, &groups))
    }

    /// A user that the tables lack keeps its number as its name, and has only `folder_group`.
    fn described(id: u32, folder_group: u32, users: &str, groups: &str) -> Self {
        let own = rows(users).find(|(_, number, _)| *number == id);
        let name = own.map_or_else(|| id.to_string(), |(name, ..)| name.to_owned());
        let group = own.and_then(|(.., group)| group.parse().ok()).unwrap_or(folder_group);
        let named = rows(groups).find(|(_, number, _)| *number == group);
        let group_name = named.map_or_else(|| group.to_string(), |(name, ..)| name.to_owned());
        let others =
            rows(groups).filter(|(.., members)| members.split(',').any(|member| member == name));
        let other_groups = others.map(|(_, number, _)| number).collect();
        Self { name, group_name, id, group, other_groups }
    }

    /// Opens the files as this user, so that the kernel judges folders, links and ACLs, too. The
    /// thread cannot become root again, and ends afterwards.
    fn refused<'a>(&self, files: BTreeSet<&'a str>) -> Vec<&'a str> {
        let is_refused = |file: &&str| {
            File::open(file).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
        };
        let open = move || {
            self.take_over_thread().ok()?;
            Some(files.into_iter().filter(is_refused).collect())
        };
        let refused = std::thread::scope(|scope| {
            std::thread::Builder::new().spawn_scoped(scope, open).ok()?.join().ok()?
        });
        refused.unwrap_or_default()
    }

    /// Only root may do this, and only Linux has a user for each thread.
    #[cfg(target_os = "linux")]
    fn take_over_thread(&self) -> io::Result<()> {
        use rustix::thread::{Gid, Uid, set_thread_gid, set_thread_groups, set_thread_uid};
        let groups: Vec<Gid> = self.other_groups.iter().copied().map(Gid::from_raw).collect();
        set_thread_groups(&groups)?;
        set_thread_gid(Gid::from_raw(self.group))?;
        Ok(set_thread_uid(Uid::from_raw(self.id))?)
    }

    #[cfg(not(target_os = "linux"))]
    fn take_over_thread(&self) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }
}

/// The name, the number and the fourth field of each line of `/etc/passwd` or `/etc/group`.
fn rows(table: &str) -> impl Iterator<Item = (&str, u32, &str)> {
    table.lines().filter_map(|line| {
        let mut fields = line.split(':');
        Some((fields.next()?, fields.nth(1)?.parse().ok()?, fields.next()?))
    })
}

#[cfg(unix)]
fn owner(folder: &Path) -> Option<(u32, u32)> {
    use std::os::unix::fs::MetadataExt as _;
    fs::metadata(folder).ok().map(|about| (about.uid(), about.gid()))
}

#[cfg(not(unix))]
fn owner(_: &Path) -> Option<(u32, u32)> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_has_its_own_group_and_those_that_list_it() {
        let users = "root:x:0:0:root:/root:/bin/sh\n\nzkp:x:998:997::/var/lib/zkp:/bin/false\n";
        let groups = "ssl-cert:x:110:postgres,zkp\nzkp:x:997:\nadm:x:4:zkp2\n";
        let user = |name: &str, group_name: &str, id, group, other_groups| User {
            name: name.to_owned(),
            group_name: group_name.to_owned(),
            id,
            group,
            other_groups,
        };
        assert_eq!(User::described(998, 0, users, groups), user("zkp", "zkp", 998, 997, vec![110]));
        assert_eq!(User::described(5, 6, users, groups), user("5", "6", 5, 6, vec![]));
    }
}
