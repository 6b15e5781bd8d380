"""Runs a cluster of a release, and keeps its data directory, its backup and its configuration files in tests/releases."""

import argparse
import shutil
import tarfile
import tempfile
from pathlib import Path

from . import life
from .cluster import Cluster
from .release import RECORDINGS, RULES, Release

UPGRADED = "upgraded"

# Its directory is recorded.
NODE = "witness"


def pack_data(cluster: Cluster, archive: Path) -> None:
    with tarfile.open(archive, "w:gz") as packed:
        packed.add(cluster.folder / NODE / "data", ".")


def keep_configurations(cluster: Cluster, target: Path) -> None:
    """With the policy that the release makes of each file, if this cluster can take it."""
    cluster.command("pause --reason files --yes")
    for name, text in sorted(cluster.release.configurations().items(), reverse=True):
        (target / name).write_text(text)
        (cluster.folder / name).write_text(text)
        if name == "cluster.toml" or name.startswith("with-"):
            cluster.apply(name)
            (target / name).with_suffix(".shown").write_text(cluster.command("policy show"))
    cluster.command("resume --yes")


def record(cluster: Cluster, later: list[Release], target: Path) -> None:
    """The snapshot is that of the first release. The log after it has the entries of the later ones."""
    cluster.start()
    life.use_all_features(cluster)
    life.fill_log(cluster)
    life.use_all_features(cluster)

    for release in later:
        print(f"upgrading to {release.commit}")
        cluster.kill()
        cluster.release = release
        cluster.start()
        life.use_all_features(cluster)
    if not later:
        keep_configurations(cluster, target)

    life.leave_orders(cluster)
    cluster.command(f"backup {target / 'backup.json'}")
    life.crash_during_call(cluster)

    pack_data(cluster, target / "data.tar.gz")
    cluster.recover(NODE)
    pack_data(cluster, target / "recovered.tar.gz")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=[*RULES, UPGRADED], help="a released commit, or one cluster that has run them all")
    parser.add_argument("--lab", type=Path, required=True, help="the program arbiter-lab")
    arguments = parser.parse_args()

    target = RECORDINGS / arguments.name
    if target.exists():
        raise SystemExit(f"{target} exists. A recording never changes")
    first, *later = [Release(commit) for commit in (RULES if arguments.name == UPGRADED else [arguments.name])]

    # It stays after a failure, with the logs.
    folder = Path(tempfile.mkdtemp(prefix="recording-"))
    (folder / "result").mkdir()
    print(f"recording {arguments.name} in {folder}")
    cluster = Cluster(folder, first, arguments.lab)
    try:
        record(cluster, later, folder / "result")
    finally:
        cluster.close()

    shutil.copytree(folder / "result", target)
    shutil.rmtree(folder)


main()
