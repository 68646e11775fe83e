//! The commands on roles, of Valkey 9.2.

use alloc::vec::Vec;

use super::{all_channels, grant_fields, write_grants};
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::Server;
use crate::features::acl::permission::{AllSessions, Permissions};
use crate::features::acl::revocation;
use crate::features::settings::commands::{self as settings, Change};
use crate::features::settings::state::Reply;

/// `ACL SETROLE role [rule …]`: all or nothing. <https://valkey.io/commands/acl-setrole/>
pub(crate) fn setrole(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.state.acl.all_channels = all_channels(&s.state.config);
    let (acl, name) = (&s.state.acl, args[2]);
    let mut grants = (acl.edited_role(name, acl.role(name), &args[3..]))
        .map_err(|why| CommandError::showing(&[b"ERR ", &why]))?;
    if let Some(before) = acl.role(name).filter(|_| settings::may_be_repeat(s)) {
        grants.drop_repeated_selectors(before);
    }
    let holders = Vec::from_iter(acl.holders(name).map(|(id, user)| (id, user.clone())));
    let names = Vec::from_iter(holders.iter().map(|(id, _)| acl.name(*id)));
    settings::check_edit(s, &names, |acl| acl.put_role(name, Some(grants.clone())))?;
    let for_group = Change::of_roles(s, &[name]);
    s.state.acl.put_role(name, Some(grants));
    AllSessions!(s.state).update_permissions(Some(s.session));
    for (id, before) in &holders {
        let (sessions, current) = (&mut s.state.sessions, Some(&mut *s.session));
        revocation::after_change(&Permissions!(s.state), sessions, current, *id, before);
    }
    settings::finish(s, for_group, Reply::Ok);
    Ok(())
}

/// `ACL DELROLE role [role …]`. <https://valkey.io/commands/acl-delrole/>
pub(crate) fn delrole(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (acl, names) = (&s.state.acl, &args[2..]);
    if let Some(name) = names.iter().find(|it| acl.holders(it).next().is_some()) {
        let why = b"' is assigned to one or more users. Remove it from them first.";
        return Err(CommandError::showing(&[b"ERR Role '", name, why]));
    }
    // Also a role that only the files of other members have.
    let for_group = Change::of_roles(s, names);
    let mut deleted = 0;
    for name in names {
        deleted += i64::from(s.state.acl.role(name).is_some());
        s.state.acl.put_role(name, None);
    }
    settings::finish(s, for_group, Reply::Count(deleted));
    Ok(())
}

/// `ACL GETROLE role`. <https://valkey.io/commands/acl-getrole/>
pub(crate) fn getrole(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (acl, out) = (&s.state.acl, &mut s.session.out);
    let Some(grants) = acl.role(args[2]) else {
        out.null();
        return Ok(());
    };
    out.map(grant_fields(grants) + 1);
    write_grants(out, grants);
    out.bulk(b"users");
    let holders = acl.iter().filter(|(_, user)| user.holds(args[2]));
    out.bulks(Vec::from_iter(holders.map(|(name, _)| name)));
    Ok(())
}

/// `ACL ROLES`. <https://valkey.io/commands/acl-roles/>
pub(crate) fn roles(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let names = Vec::from_iter(s.state.acl.roles().map(|(name, _)| name));
    s.session.out.bulks(names);
    Ok(())
}
