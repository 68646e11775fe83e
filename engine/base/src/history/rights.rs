//! A user's permissions, in a form that can leave the engine's thread.

use alloc::vec::Vec;

use crate::acl::{self, DatabaseUse, KeyUse, READ, User, WRITE};

/// What the user who has asked a question may see and do, as of that moment.
#[derive(Clone, Debug)]
pub struct Rights {
    /// `None` if everything is permitted.
    pub user: Option<User>,
    /// The command that was sent.
    pub asked: &'static str,
    /// The numbers of that command and of [`Rights::COMMANDS`].
    pub numbers: Vec<(&'static str, u16)>,
}

impl Rights {
    /// The commands that can be asked about.
    pub const COMMANDS: &[&str] = &[
        "del",
        "ft.aliasadd",
        "ft.aliasdel",
        "ft.aliasupdate",
        "ft.create",
        "ft.dictadd",
        "ft.dictdel",
        "ft.dropindex",
        "ft.info",
        "function|delete",
        "function|list",
        "function|load",
        "restore",
        "undo|define",
        "undo|delete",
        "undo|function",
        "undo|restore",
    ];

    /// Whether the user may see the past of a key.
    pub fn may_read(&self, db: usize, key: &[u8]) -> bool {
        self.check(self.asked, Some(db), Some((key, READ)))
    }

    /// Whether the user may ask about a database at all.
    pub fn may_use(&self, db: usize) -> bool {
        self.check(self.asked, Some(db), None)
    }

    /// Whether the user may undo a change of a key, by restoring it.
    pub fn may_restore(&self, db: usize, key: &[u8]) -> bool {
        self.may_write(["undo|restore", "restore"], db, key)
    }

    /// Whether the user may undo a change of a key, by deleting it.
    pub fn may_delete(&self, db: usize, key: &[u8]) -> bool {
        self.may_write(["undo|delete", "del"], db, key)
    }

    fn may_write(&self, [step, command]: [&str; 2], db: usize, key: &[u8]) -> bool {
        self.check(step, Some(db), Some((key, READ | WRITE)))
            && self.check(command, Some(db), Some((key, WRITE)))
    }

    /// Whether the user may run a command without keys.
    pub fn may_run(&self, command: &str, db: Option<usize>) -> bool {
        self.check(command, db, None)
    }

    /// Whether the user may see the past of every key: in one database, or in all.
    pub fn may_read_all(&self, db: Option<usize>) -> bool {
        let database = DatabaseUse {
            at: 0,
            number: db.map(|db| db as u32),
        };
        let all_keys = KeyUse { at: 0, needs: READ };
        self.permits(self.asked, &[], Some(all_keys), Some(database))
    }

    fn check(&self, command: &str, db: Option<usize>, key: Option<(&[u8], u8)>) -> bool {
        let database = db.map(|db| DatabaseUse {
            at: 0,
            number: Some(db as u32),
        });
        let key_use = key.map(|(_, needs)| KeyUse { at: 1, needs });
        self.permits(
            command,
            key.map_or(&[], |(name, _)| name),
            key_use,
            database,
        )
    }

    fn permits(
        &self,
        command: &str,
        name: &[u8],
        key: Option<KeyUse>,
        database: Option<DatabaseUse>,
    ) -> bool {
        let Some(user) = &self.user else {
            return true;
        };
        let mut numbers = self.numbers.iter();
        let Some(&(_, number)) = numbers.find(|it| it.0.eq_ignore_ascii_case(command)) else {
            return false;
        };
        let question = acl::Question {
            command: number,
            for_all: false,
            words: &[command.as_bytes(), name],
            keys: key.as_slice(),
            channels: &[],
            databases: database.as_slice(),
        };
        user.check(&question).is_ok()
    }
}
