//! Measures the sizes of the programs.

use super::run::Run;
use crate::measurements::{Measurements, mib};
use anyhow::Context;

pub(crate) fn measure(run: &Run, measurements: &mut Measurements) -> anyhow::Result<()> {
    for (id, name) in [("size.arbiterd", "arbiterd"), ("size.arbiterctl", "arbiterctl")] {
        let path = run.bin_dir.join(name);
        let file = std::fs::metadata(&path)
            .with_context(|| format!("{} not found. scripts/bench builds it", path.display()))?;
        measurements.put(id, mib(file.len()), "the file");
    }
    Ok(())
}
