//! What the world needs of an application.

use super::cache::CachingClient;
use super::careless::CarelessOperator;
use super::conversation::Conversations;
use super::durable::DurableWriter;
use super::intruder::Intruder;
use super::messages::Messages;
use super::random::RandomClient;
use super::search::SearchClient;
use super::slot_mover::SlotMover;
use super::{App, AppPlan, Context, Job};
use crate::history::Op;
use crate::network::{EndRef, Host, Notice};
use crate::node::Node;
use crate::plan::Plan;
use crate::rng::Rng;
use crate::time::Micros;

/// A client with a job and checks of its own.
pub(crate) trait Application {
    /// When to call [`Application::tick`] next.
    fn wake_at(&self) -> Option<Micros>;

    /// Gives up the request that has timed out, or begins the next one.
    fn tick(&mut self, env: &mut Context<'_>);

    /// Handles an event of a connection.
    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice);

    /// A node's disk has synced a file or a directory.
    fn on_sync(&mut self, _node: &Node) {}

    /// The node whose reply it must still get (L3), and whether it has asked that to wait for ever.
    fn waits_for(&self) -> Option<(u16, bool)> {
        None
    }

    /// The client's `MIGRATE` commands that may have left keys on two nodes, as the [model](crate::model) knows them.
    fn failed_migrations(&self) -> &[Op] {
        &[]
    }

    /// What it waits for, for a failure report.
    fn describe(&self) -> Option<String> {
        None
    }
}

/// An application of a world, on this host. It begins nothing after the end of chaos.
pub(crate) fn start(plan: AppPlan, world: &Plan, host: Host, rng: Rng) -> Box<dyn Application> {
    match plan.job {
        Job::Blunder => Box::new(CarelessOperator::new(world, host)),
        Job::Cache => Box::new(CachingClient::new(plan, world, host, rng)),
        Job::Converse | Job::ConverseCalmly => Box::new(Conversations::new(plan, world, host, rng)),
        Job::Intrude => Box::new(Intruder::new(plan, world, host, rng)),
        Job::Messages => Box::new(Messages::new(plan, world, host, rng)),
        Job::MoveSlots => Box::new(SlotMover::new(plan, world, host, rng)),
        Job::RandomCommands | Job::SealedCommands => {
            Box::new(RandomClient::new(plan, world, host, rng))
        }
        Job::Search | Job::SearchJson => Box::new(SearchClient::new(plan, world, host, rng)),
        Job::WaitForDisks => Box::new(DurableWriter::new(plan, world, host, rng)),
        _ => Box::new(App::new(plan, world, host, rng)),
    }
}
