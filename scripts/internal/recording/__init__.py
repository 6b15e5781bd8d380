"""Records what a released program stores. `scripts/internal/record-release` starts this."""
