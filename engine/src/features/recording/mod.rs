//! What the recorder and the player of recordings need of the engine.

pub(crate) mod authors;
pub(crate) mod driver;
#[cfg(test)]
pub(crate) mod tests;
