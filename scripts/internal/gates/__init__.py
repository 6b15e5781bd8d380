"""The two gates of scripts/test. `quick.py` and `release.py` list their steps."""
