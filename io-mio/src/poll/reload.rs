//! SIGHUP: reads the configuration again, and applies what can change at run time.

use super::Server;
use crate::args::LoadError;
use crate::limits;
use reprise_engine::Input;

impl Server {
    /// Reads the configuration again. An error is logged, and nothing changes.
    pub(super) fn reload(&mut self) {
        self.log
            .notice("Received SIGHUP, reloading the configuration...");
        self.environment.supervisor.reloading();
        match self.environment.sources.reload() {
            Ok((mut config, names)) => {
                // `supervised auto` was resolved at the start.
                config.supervised = self.engine.config().supervised;
                config.maxclients = limits::adjust_open_files(config.maxclients, &self.log);
                // Whoever adds save points does not ask for less durability.
                let is_asked =
                    self.environment.sources.names_appendonly || config.save.0.is_empty();
                if self.engine.config().appendonly && !config.appendonly && !is_asked {
                    config.appendonly = true;
                    self.log.warning(
                        "The append-only file stays on. To keep it after the next start, add 'appendonly yes' beside 'save'.",
                    );
                }
                let config = Box::new(config);
                self.inputs.push(Input::Reload { config, names });
            }
            Err(mut error) => {
                // The line may have a password, and the reason may quote it.
                if self.engine.config().hide_user_data_from_log
                    && let LoadError::Invalid { error, .. } = &mut error
                    && let Some((_, line)) = &mut error.line
                {
                    *line = "*redacted*".into();
                    error.reason = "the line is not valid".into();
                }
                let text = format!("The configuration stays as it is: {}", error.line());
                self.log.warning(&text);
                self.environment.supervisor.reloaded();
            }
        }
    }
}
