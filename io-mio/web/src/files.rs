//! The page's files, compiled in. A path is only ever compared with this list, and never reaches the file system.

use std::borrow::Cow;

use reprise_engine::registry::MODULES;

pub(crate) struct File {
    pub(crate) content_type: &'static str,
    pub(crate) content: Cow<'static, str>,
}

pub(crate) fn find(path: &str) -> Option<File> {
    let name = match path.strip_prefix('/')? {
        "" => "index.html",
        name => name,
    };
    let content = match FILES.iter().find(|(known, _)| *known == name) {
        Some((_, content)) => Cow::Borrowed(*content),
        None => of_modules(name.strip_prefix("keys/types/")?.strip_suffix(".js")?)?,
    };
    let content_type = match name.rsplit_once('.')?.1 {
        "css" => "text/css",
        "html" => "text/html",
        "js" => "text/javascript",
        "svg" => "image/svg+xml",
        _ => return None,
    };
    Some(File {
        content_type,
        content,
    })
}

/// A module's view of its types, or `registered`, which lists those of all.
fn of_modules(name: &str) -> Option<Cow<'static, str>> {
    if name != "registered" {
        let module = MODULES.iter().find(|module| module.name == name)?;
        return Some(module.web_view.into());
    }
    let (mut imports, mut list) = (String::new(), String::new());
    for (n, module) in MODULES.iter().enumerate() {
        imports += &format!("import types{n} from \"./{}.js\";\n", module.name);
        list += &format!("...types{n}, ");
    }
    Some(format!("{imports}export default [{list}];\n").into())
}

macro_rules! files {
    ($($name:literal,)*) => { &[$(($name, include_str!(concat!("../page/", $name))),)*] };
}

const FILES: &[(&str, &str)] = files![
    "client/bytes.js",
    "client/connection.js",
    "client/info.js",
    "client/json.js",
    "client/link.js",
    "client/nodes.js",
    "client/resp.js",
    "client/search.js",
    "client/session.js",
    "client/survey.js",
    "client/words.js",
    "history/change.js",
    "history/compare.js",
    "history/difference.js",
    "history/feed.js",
    "history/key.js",
    "history/list.js",
    "history/plan.js",
    "history/recordings.js",
    "history/since.js",
    "history/undo.js",
    "history/view.js",
    "icon.svg",
    "index.html",
    "keys/browser.js",
    "keys/change.js",
    "keys/collection.js",
    "keys/databases.js",
    "keys/describe.js",
    "keys/detail.js",
    "keys/dialogs.js",
    "keys/matches.js",
    "keys/scan.js",
    "keys/scope.js",
    "keys/tree.js",
    "keys/types/all.js",
    "keys/types/element-expiry.js",
    "keys/types/hash.js",
    "keys/types/list.js",
    "keys/types/paging.js",
    "keys/types/set.js",
    "keys/types/sorted-set.js",
    "keys/types/stream.js",
    "keys/types/string.js",
    "keys/view.js",
    "main.js",
    "now/charts.js",
    "now/clients.js",
    "now/curve.js",
    "now/executor.js",
    "now/figures.js",
    "now/hottest.js",
    "now/latency.js",
    "now/logs.js",
    "now/persistence.js",
    "now/prefixes.js",
    "now/types.js",
    "now/view.js",
    "prompt/hints.js",
    "prompt/history.js",
    "prompt/log.js",
    "prompt/reply.js",
    "prompt/terminal.js",
    "prompt/view.js",
    "search/indexes.js",
    "search/query.js",
    "search/vectors.js",
    "search/view.js",
    "style/base.css",
    "style/views.css",
    "topology/cluster.js",
    "topology/group.js",
    "topology/incomplete.js",
    "topology/nodes.js",
    "topology/picture.js",
    "topology/replication.js",
    "topology/ring.js",
    "topology/sentinel.js",
    "topology/view.js",
    "ui/address.js",
    "ui/countdown.js",
    "ui/dialog.js",
    "ui/dom.js",
    "ui/fields.js",
    "ui/format.js",
    "ui/panel.js",
    "ui/theme.js",
];
