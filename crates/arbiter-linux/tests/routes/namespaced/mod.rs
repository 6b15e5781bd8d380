//! Tests with the real kernel. Each runs in namespaces of its own.

mod detours;
mod full_table;
mod host;
mod real;
