//! Finds this process's CPU cgroup on Linux, and whether it is under a CPU quota.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};

/// The cgroup hierarchy that has the CPU controller.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CgroupVersion {
    /// One hierarchy per controller.
    V1,
    /// The unified hierarchy.
    V2,
}

/// Returns the directory of this process's CPU cgroup, or `None` if it has none or it is not mounted.
pub fn own_cpu_cgroup() -> Option<(CgroupVersion, PathBuf)> {
    parse_cpu_cgroup(
        &read_to_string("/proc/self/cgroup").ok()?,
        &read_to_string("/proc/self/mountinfo").ok()?,
    )
}

/// Returns whether this process's cgroup or a visible ancestor has a CPU quota. A quota can change at any time.
pub fn has_cpu_quota() -> bool {
    own_cpu_cgroup().is_some_and(|(version, cgroup)| has_quota_in_ancestors(version, &cgroup))
}

fn has_quota_in_ancestors(version: CgroupVersion, cgroup: &Path) -> bool {
    let file = match version {
        CgroupVersion::V1 => "cpu.cfs_quota_us",
        CgroupVersion::V2 => "cpu.max",
    };
    // Without a quota, the file starts with `-1` or `max`.
    let is_limit = |quota: String| quota.starts_with(|first: char| first.is_ascii_digit());
    cgroup.ancestors().any(|cgroup| read_to_string(cgroup.join(file)).is_ok_and(is_limit))
}

/// Finds the CPU cgroup in the contents of `/proc/self/cgroup` and `/proc/self/mountinfo`.
fn parse_cpu_cgroup(cgroups: &str, mounts: &str) -> Option<(CgroupVersion, PathBuf)> {
    let has_cpu = |list: &str| list.split(',').any(|controller| controller == "cpu");
    let entries = || cgroups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    let (version, own) = match entries().find(|(controllers, _)| has_cpu(controllers)) {
        Some((_, own)) => (CgroupVersion::V1, own),
        None => (CgroupVersion::V2, entries().find(|(controllers, _)| controllers.is_empty())?.1),
    };
    mounts.lines().find_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let (mut mount, mut file_system) = (mount.split(' '), file_system.split(' '));
        let (root, mount_point) = (mount.nth(3)?, mount.next()?);
        let is_match = match (version, file_system.next()?) {
            (CgroupVersion::V1, kind) => kind == "cgroup" && has_cpu(file_system.nth(1)?),
            (CgroupVersion::V2, kind) => kind == "cgroup2",
        };
        let relative = Path::new(own).strip_prefix(root).ok().filter(|_| is_match)?;
        Some((version, Path::new(mount_point).join(relative)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_MOUNTINFO: &str = "30 25 0:26 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset\n\
                          31 25 0:27 /pod /sys/fs/cgroup/cpu rw shared:9 - cgroup cgroup rw,cpu,cpuacct\n\
                          32 25 0:28 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";

    #[test]
    fn own_cgroup_is_found_in_either_hierarchy() {
        let v1 = parse_cpu_cgroup("3:cpuset:/\n2:cpu,cpuacct:/pod/a\n0::/b\n", SAMPLE_MOUNTINFO);
        assert_eq!(v1, Some((CgroupVersion::V1, "/sys/fs/cgroup/cpu/a".into())));
        let v2 = parse_cpu_cgroup("3:cpuset:/\n0::/b\n", SAMPLE_MOUNTINFO);
        assert_eq!(v2, Some((CgroupVersion::V2, "/sys/fs/cgroup/unified/b".into())));
        assert_eq!(parse_cpu_cgroup("2:cpu:/elsewhere\n", SAMPLE_MOUNTINFO), None);
    }

    #[test]
    fn a_quota_on_a_parent_cgroup_counts() {
        for (version, file, unlimited, limited) in [
            (CgroupVersion::V1, "cpu.cfs_quota_us", "-1\n", "5000\n"),
            (CgroupVersion::V2, "cpu.max", "max 100000\n", "5000 100000\n"),
        ] {
            let parent = tempfile::tempdir().unwrap();
            let child = parent.path().join("child");
            std::fs::create_dir(&child).unwrap();
            std::fs::write(child.join(file), unlimited).unwrap();
            assert!(!has_quota_in_ancestors(version, &child));
            std::fs::write(parent.path().join(file), limited).unwrap();
            assert!(has_quota_in_ancestors(version, &child));
        }
    }
}
