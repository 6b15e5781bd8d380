//! Tests with a network between the provider and EC2. Each runs in namespaces of its own.

mod cable;
mod late;
mod proxy;
