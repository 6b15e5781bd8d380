"""What scripts/test starts."""

import os
import signal
import sys
from pathlib import Path

from . import quick, release
from .command import PARSER, Options, main

# A terminal that closes, or a CI job that is cancelled, ends the steps as Ctrl-C does.
for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
    if signal.getsignal(number) != signal.SIG_IGN:
        signal.signal(number, signal.default_int_handler)

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
# Each run of a commit tries the same cases in the property tests.
os.environ.setdefault("PROPTEST_RNG_SEED", "1")

options = PARSER.parse_args(namespace=Options())
try:
    sys.exit(main(options, quick.stages(options.machine()), release.stages(options.machine()), Path(os.environ["ARBITER_TARGET"])))
except OSError as error:
    sys.exit(f"scripts/test: {error}")
