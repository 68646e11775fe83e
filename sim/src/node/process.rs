//! A running process: the engine or the toy server, behind the same calls.

use crate::probe::Standing;
use crate::toy::Toy;
use reprise_engine::{ConnId, Effect, Engine, Input, Now};

pub(super) enum Process {
    Engine(Box<Engine>),
    Toy(Box<Toy>),
}

impl Process {
    pub(crate) fn handle(&mut self, now: Now, input: Input) {
        match self {
            Process::Engine(engine) => engine.handle(now, input),
            Process::Toy(toy) => toy.handle(now, input),
        }
    }

    pub(crate) fn room(&self, conn: ConnId, room: usize) -> usize {
        match self {
            Process::Engine(engine) => engine.room(conn, room),
            Process::Toy(_) => room,
        }
    }

    pub(crate) fn works_for(&self, conn: ConnId) -> bool {
        matches!(self, Process::Engine(engine) if engine.works_for(conn))
    }

    /// Returns for how many microseconds the node must pause, if at all.
    pub(crate) fn receive(
        &mut self,
        reads: &[(ConnId, &[u8])],
        single_steps: bool,
        mut clock: impl FnMut() -> Now,
    ) -> Option<u64> {
        match self {
            Process::Engine(engine) => {
                let mut turn = engine.receive(reads);
                match single_steps {
                    true => while turn.step(clock()) {},
                    false => while turn.steps(&mut |_| clock()) {},
                }
                turn.stall()
            }
            Process::Toy(toy) => {
                toy.receive(clock(), reads);
                None
            }
        }
    }

    pub(crate) fn poll_effect(&mut self) -> Option<Effect> {
        match self {
            Process::Engine(engine) => engine.poll_effect(),
            Process::Toy(toy) => toy.poll_effect(),
        }
    }

    pub(crate) fn add_outputs(&mut self, conns: &mut impl Extend<ConnId>) {
        match self {
            Process::Engine(engine) => conns.extend(std::iter::from_fn(|| engine.poll_output())),
            Process::Toy(toy) => conns.extend(toy.outputs()),
        }
    }

    pub(crate) fn write(&mut self, conn: ConnId, mut send: impl FnMut(&[u8]) -> usize) {
        let mut total = 0;
        match self {
            Process::Engine(engine) => {
                if let Some(whole) = engine.whole_output(conn).filter(|all| !all.is_empty()) {
                    total = send(whole);
                    return engine.sent(conn, total);
                }
                for slice in engine.output(conn) {
                    let n = send(slice);
                    total += n;
                    if n < slice.len() {
                        break;
                    }
                }
                engine.sent(conn, total);
            }
            Process::Toy(toy) => {
                total = send(toy.output(conn));
                toy.sent(conn, total);
            }
        }
    }

    pub(crate) fn deadline(&self) -> Option<u64> {
        match self {
            Process::Engine(engine) => engine.deadline(),
            Process::Toy(_) => None,
        }
    }

    pub(crate) fn standing(&self) -> Standing {
        match self {
            Process::Engine(engine) => engine.standing(),
            Process::Toy(toy) => toy.standing(),
        }
    }
}
