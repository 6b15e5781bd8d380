//! Tests of the simulation that are quick enough without optimisation. `scripts/sim` runs the long ones.

mod planted;
mod rivals;
mod scoreboard;
mod simulation;
mod stored;
