//! Page's sequential test (CUSUM): do more probes miss than a limit allows?
//!
//! The score is the logarithm of how much better 2.5 times the limit explains the newest probes than the limit does. Each miss raises it,
//! and each hit lowers it. At [`PROVED`] the line is bad, and at zero it is good again. So the worse a line is, the sooner the test ends.

/// The test tells the limit from this multiple of it. Lines near 1.65 times the limit take longest.
const CLEARLY: f64 = 2.5;

/// By Wald's inequality, a line within its limit gets from zero to this score once in e^18 tries at most: 1 in 65 million.
const PROVED: f64 = 18.0;

/// Two misses close together. A line at its limit is above this for a twentieth of the time.
const SUSPICIOUS: f64 = 1.5;

#[derive(Debug, Clone)]
pub(super) struct SequentialTest {
    /// What a hit takes from the score.
    hit: f64,
    score: f64,
    is_proved: bool,
}

impl SequentialTest {
    /// `limit_permille`: the share of misses that is never held against a line.
    pub fn new(limit_permille: u32) -> Self {
        let limit = f64::from(limit_permille.clamp(1, 300)) / 1_000.0;
        Self { hit: ((1.0 - limit) / (1.0 - CLEARLY * limit)).ln(), score: 0.0, is_proved: false }
    }

    /// The same test against another limit. What counts against the line is kept until answers have cleared it.
    pub fn with_limit(&self, limit_permille: u32) -> Self {
        Self { hit: Self::new(limit_permille).hit, ..*self }
    }

    pub fn note(&mut self, missed: bool) {
        self.add(if missed { CLEARLY.ln() } else { -self.hit });
    }

    /// A miss has turned out to be a hit.
    pub fn take_back(&mut self) {
        self.add(-CLEARLY.ln() - self.hit);
    }

    /// The last misses had another cause. A line that is bad already stays so.
    pub fn drop_suspicion(&mut self) {
        if !self.is_proved {
            self.score = 0.0;
        }
    }

    fn add(&mut self, step: f64) {
        self.score = (self.score + step).clamp(0.0, PROVED);
        self.is_proved = self.score >= PROVED || self.is_proved && !self.is_clear();
    }

    /// Whether nothing counts against the line.
    pub fn is_clear(&self) -> bool {
        self.score <= 0.0
    }

    /// Whether more probes would end the test sooner.
    pub fn is_suspicious(&self) -> bool {
        self.score >= SUSPICIOUS && !self.is_proved
    }

    pub const fn is_proved(&self) -> bool {
        self.is_proved
    }
}
