//! Random choices. All of them follow from the seed of the run.

use seeded_rand::rngs::StdRng;
use seeded_rand::seq::SliceRandom;
use seeded_rand::{Rng, SeedableRng};

#[derive(Debug)]
pub struct Random(StdRng);

impl Random {
    /// Each `purpose` has its own sequence, so that another draw in one place changes nothing elsewhere.
    pub fn new(seed: u64, purpose: u64) -> Self {
        Self(StdRng::seed_from_u64(
            seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ purpose.wrapping_mul(0xd1b5_4a32_d192_ed03),
        ))
    }

    /// A number in `low..=high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        self.0.gen_range(low..=high.max(low))
    }

    /// True with a probability of `permille` / 1000.
    pub fn chance(&mut self, permille: u64) -> bool {
        self.between(0, 999) < permille
    }

    /// `None` if there is nothing to pick from.
    pub fn pick<T: Copy>(&mut self, from: &[T]) -> Option<T> {
        let last = u64::try_from(from.len()).unwrap_or(u64::MAX).checked_sub(1)?;
        let index = usize::try_from(self.between(0, last)).ok()?;
        from.get(index).copied()
    }

    pub fn shuffle<T>(&mut self, these: &mut [T]) {
        these.shuffle(&mut self.0);
    }

    pub fn bits(&mut self) -> u64 {
        self.0.r#gen()
    }
}
