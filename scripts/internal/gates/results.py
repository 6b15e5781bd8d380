"""Which recorded results count for the release of a commit, and which steps must still run."""

from dataclasses import dataclass

from .record import Record, Standing
from .step import Stage, Step, steps_of


@dataclass(frozen=True)
class ReleaseResults:
    quick: list[Stage]
    release: list[Stage]
    record: Record
    commit: str
    # The quick gate must pass at `commit`. The other steps may also have passed at one of these.
    earlier: set[str]

    def stages(self) -> list[Stage]:
        return self.quick + self.release

    def steps(self) -> list[Step]:
        return steps_of(self.stages())

    def standing_at_commit(self, step: Step) -> Standing:
        return self.record.standing(step.name, {self.commit})

    def standing(self, step: Step) -> Standing:
        if step in steps_of(self.quick):
            return self.standing_at_commit(step)
        return self.record.standing(step.name, {self.commit, *self.earlier})

    def is_due(self, step: Step) -> bool:
        needs_fix = self.standing_at_commit(step) == Standing.UNSTEADY
        return step.prepares or not (needs_fix or self.standing(step) == Standing.PASSED)

    def exit_code(self) -> int:
        return 0 if all(self.standing(step) == Standing.PASSED for step in self.steps()) else 1
