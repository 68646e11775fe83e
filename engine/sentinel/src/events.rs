//! Events: a line in the log, a message to subscribers, and for important ones the group's notification program.
//!
//! ```text
//! event    := kind ' ' about
//! instance := 'master ' name ' ' host ' ' port
//!           | ('slave' | 'sentinel') ' ' name ' ' host ' ' port ' @ ' group ' ' host ' ' port       with its primary
//! ```

use super::instance::{InstanceId, Kind};
use super::{Action, Sentinel};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::LogLevel;

impl Sentinel {
    /// Reports an event about an instance; `text` follows the instance's description.
    pub(super) fn event(
        &mut self,
        level: LogLevel,
        kind: &'static str,
        about: Option<InstanceId>,
        text: &str,
    ) {
        let about_text = about.map_or_else(String::new, |id| self.identify(id));
        self.event_about(level, kind, about, about_text + text);
    }

    /// Reports an event with this message. The instance decides whose notification program is run.
    pub(super) fn event_about(
        &mut self,
        level: LogLevel,
        kind: &'static str,
        about: Option<InstanceId>,
        message: String,
    ) {
        self.log(level, format!("{kind} {message}"));
        if level == LogLevel::Debug {
            return;
        }
        if level == LogLevel::Warning {
            let group = about.and_then(|id| self.instances.get(&id));
            let group = group.and_then(|instance| self.groups.get(&instance.group));
            if let Some(program) = group.map(|g| &g.notification_script)
                && !program.is_empty()
            {
                let words = [program.clone(), kind.to_string(), message.clone()];
                self.programs.add(Vec::from(words));
            }
        }
        self.act(Action::Publish {
            channel: kind,
            message,
        });
    }

    fn identify(&self, id: InstanceId) -> String {
        let Some(instance) = self.instances.get(&id) else {
            return String::new();
        };
        let address = &instance.address;
        let text = format!(
            "{} {} {} {}",
            instance.kind.name(),
            instance.name,
            self.shown(address),
            address.port
        );
        let group = self.groups.get(&instance.group);
        let primary = group.and_then(|group| self.instances.get(&group.primary));
        match (group, primary) {
            (Some(group), Some(primary)) if instance.kind != Kind::Primary => {
                let (host, port) = (self.shown(&primary.address), primary.address.port);
                format!("{text} @ {} {host} {port}", group.name)
            }
            _ => text,
        }
    }
}
