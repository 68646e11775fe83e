//! Persistence against a simulated disk that loses data, tears writes and fails, at every operation.

mod crash;
mod files;
mod lock;
mod random;
mod room;
mod rot;
mod saves;
mod world;
