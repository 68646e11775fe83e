//! The memory that a container allows: the lowest limit of the process's control group and of those above it.
//!
//! `/proc/self/cgroup` names the group, and `/proc/self/mountinfo` says where its hierarchy is. Sources:
//! <https://man7.org/linux/man-pages/man7/cgroups.7.html>, <https://docs.kernel.org/admin-guide/cgroup-v2.html>

use reprise_engine::config::Config;
use std::fs;
use std::path::{Component, Path, PathBuf};

/// The files that may have a limit.
pub(crate) struct Container {
    files: Vec<PathBuf>,
}

impl Container {
    /// The container of this process.
    pub(crate) fn own() -> Container {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        Container::new(&read("/proc/self/cgroup"), &read("/proc/self/mountinfo"))
    }

    fn new(groups: &str, mounts: &str) -> Container {
        let files = mounts.lines().filter_map(|mount| files_in(mount, groups));
        Container {
            files: files.flatten().filter(|file| file.exists()).collect(),
        }
    }

    /// The present limit in bytes, if it is less than the machine's memory.
    pub(crate) fn limit(&self, system_bytes: u64) -> Option<u64> {
        // No limit is `max` in version 2, and a huge number in version 1.
        let read = |file| fs::read_to_string(file).ok()?.trim().parse::<u64>().ok();
        let limits = self.files.iter().filter_map(read);
        limits.filter(|bytes| *bytes < system_bytes).min()
    }
}

/// The files with limits under a line of `mountinfo`, from the process's group up to the mount point.
fn files_in(mount: &str, groups: &str) -> Option<Vec<PathBuf>> {
    let has_memory = |list: &str| list.split(',').any(|word| word == "memory");
    let (place, filesystem) = mount.split_once(" - ")?;
    let (is_version_2, file) = match filesystem.split(' ').collect::<Vec<_>>()[..] {
        ["cgroup2", ..] => (true, "memory.max"),
        ["cgroup", _, options] if has_memory(options) => (false, "memory.limit_in_bytes"),
        _ => return None,
    };
    let group = groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        (is_version_2 && controllers.is_empty() || !is_version_2 && has_memory(controllers))
            .then_some(path)
    })?;
    let mut paths = place.split(' ').skip(3).map(unescaped);
    let (root, point) = (paths.next()?, paths.next()?);
    let below = Path::new(group).strip_prefix(root).ok()?;
    // A group outside of the process's namespace begins with `..`: no limit of it can be seen.
    if below.components().any(|part| part == Component::ParentDir) {
        return None;
    }
    let path = |dir| Path::new(&point).join(dir).join(file);
    Some(below.ancestors().map(path).collect())
}

/// A path of `mountinfo`, which has some characters in octal.
fn unescaped(path: &str) -> String {
    let escapes = [("\\040", " "), ("\\011", "\t"), ("\\134", "\\")];
    (escapes.iter()).fold(path.into(), |path, (from, to)| path.replace(from, to))
}

/// What to warn of if a container's `limit` leaves no room; the process needs `headroom` bytes beyond `maxmemory`.
pub(crate) fn warning(config: &Config, headroom: Option<u64>, limit: u64) -> Option<String> {
    let megabytes = |bytes: u64| bytes >> 20;
    let (problem, remedy) = match headroom {
        _ if config.sentinel_mode => return None,
        None => (
            "maxmemory is not set".into(),
            "Set maxmemory, for example to 75%.",
        ),
        Some(headroom) => {
            let needed = [config.maxmemory, headroom, config.repl_backlog_size];
            let needed = needed.into_iter().fold(0, u64::saturating_add);
            if needed <= limit {
                return None;
            }
            let problem = format!(
                "the server may need {} MB with a maxmemory of {} MB",
                megabytes(needed),
                megabytes(config.maxmemory)
            );
            (problem, "Lower maxmemory, or raise the limit.")
        }
    };
    Some(format!(
        "WARNING: The container allows {} MB of memory, but {problem}. The kernel kills a process that reaches this \
         limit. {remedy}",
        megabytes(limit)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MACHINE: u64 = 1 << 40;

    /// The limit with these files, under a mount point that has a blank. `mount`: its root, and what follows the dash.
    fn limit(groups: &str, mount: (&str, &str), files: &[(&str, &str)]) -> Option<u64> {
        let dir = tempfile::Builder::new().prefix("a b").tempdir().unwrap();
        for (name, text) in files {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        }
        let (point, (root, rest)) = (dir.path().to_str().unwrap().replace(' ', "\\040"), mount);
        let mounts = format!(
            "22 1 8:1 / / rw - ext4 /dev/sda rw\n30 22 0:26 {root} {point} rw shared:4 - {rest}\n"
        );
        Container::new(groups, &mounts).limit(MACHINE)
    }

    #[test]
    fn the_lowest_limit_above_a_group_of_version_2_counts() {
        let mount = ("/", "cgroup2 cgroup2 rw");
        let files = [
            ("pod/memory.max", "5000"),
            ("pod/a/memory.max", "max"),
            ("pod/b/memory.max", "3000"),
        ];
        assert_eq!(limit("0::/pod/a\n", mount, &files), Some(5000));
        assert_eq!(limit("0::/pod/b\n", mount, &files), Some(3000));
        assert_eq!(limit("0::/other\n", mount, &files), None);
        let own_namespace = [("memory.max", "7000")];
        assert_eq!(limit("0::/\n", mount, &own_namespace), Some(7000));
        assert_eq!(limit("0::/../other\n", mount, &own_namespace), None);
    }

    #[test]
    fn a_group_of_version_1_may_be_the_root_of_its_mount() {
        let groups = "5:cpu:/x\n4:blkio,memory:/docker/1\n0::/\n";
        let memory = "cgroup cgroup rw,blkio,memory";
        let file = |text| [("memory.limit_in_bytes", text)];
        assert_eq!(
            limit(groups, ("/docker/1", memory), &file("4096")),
            Some(4096)
        );
        assert_eq!(limit(groups, ("/docker/2", memory), &file("4096")), None);
        assert_eq!(
            limit(groups, ("/", "cgroup cgroup rw,cpu"), &file("4096")),
            None
        );
        let unlimited = file("9223372036854771712");
        assert_eq!(limit(groups, ("/docker/1", memory), &unlimited), None);
        let on_the_host = [("docker/1/memory.limit_in_bytes", "8192")];
        assert_eq!(limit(groups, ("/", memory), &on_the_host), Some(8192));
    }

    #[test]
    fn damaged_lines_name_no_files() {
        let mount = "30 22 0:26 / /c rw - cgroup cgroup rw,memory";
        assert_eq!(files_in(mount, "4:memory:/a").unwrap().len(), 2);
        assert!((0..mount.len()).all(|end| files_in(&mount[..end], "4:memory:/a").is_none()));
        assert!((0..=9).all(|end| files_in(mount, &"4:memory:/a"[..end]).is_none()));
    }

    #[test]
    fn a_limit_without_room_is_warned_of() {
        let mut config = Config::default();
        let text = warning(&config, None, 1 << 30).unwrap();
        assert!(text.contains("allows 1024 MB of memory, but maxmemory is not set"));
        config.maxmemory = 900 << 20;
        let text = warning(&config, Some(180 << 20), 1 << 30).unwrap();
        assert!(text.contains("may need 1081 MB with a maxmemory of 900 MB"));
        assert_eq!(warning(&config, Some(180 << 20), 1081 << 20), None);
        config.sentinel_mode = true;
        assert_eq!(warning(&config, None, 1 << 30), None);
    }
}
