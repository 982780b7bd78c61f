"""Runs Prometheus with the alerts of `ops/alerts/rules.yml`, on a shortened time scale.

`for` durations, range windows and age thresholds are divided by FACTOR. The rules are otherwise unchanged.
"""

from __future__ import annotations

import json
import re
import subprocess
import urllib.request
from pathlib import Path

RULES = Path(__file__).resolve().parents[2] / "alerts/rules.yml"
ADDRESS = "127.0.0.1:9090"
# A node takes two seconds to report that it has no quorum.
SCRAPE_SECONDS = 3
FACTOR = 60
# These have a window of a day, need many samples, or must outlast the pause between two checks of the archive.
FACTORS = {"FenCommandSkipped": 3_600, "FenDataCorrupt": 3_600, "FenFrequentElections": 10, "FenNotRestorable": 4}
# The minimum duration after scaling, because Prometheus needs several scrapes.
FOR_SECONDS_MIN, WINDOW_SECONDS_MIN = 10, 20
UNITS = {"s": 1, "m": 60, "h": 3_600, "d": 86_400}


def with_short_durations(rules: str) -> str:
    """Returns the same alerts with shorter durations."""
    lines, factor = [], FACTOR

    def short(seconds: int, least: int) -> int:
        return max(min(seconds, least), seconds // factor)

    def waits(found: re.Match[str]) -> str:
        return f"for: {short(int(found[1]) * UNITS[found[2]], FOR_SECONDS_MIN)}s"

    def shorten_window(found: re.Match[str]) -> str:
        return f"[{short(int(found[1]) * UNITS[found[2]], WINDOW_SECONDS_MIN)}s]"

    def is_old(found: re.Match[str]) -> str:
        return str(short(int(found[0]), FOR_SECONDS_MIN))

    for line in rules.splitlines():
        if name := re.search(r"- alert: (\w+)", line):
            factor = FACTORS.get(name[1], FACTOR)
        if "for: " in line:
            line = re.sub(r"for: (\d+)([smhd])", waits, line)
        elif "expr: " in line:
            line = re.sub(r"\[(\d+)([smhd])\]", shorten_window, line)
            line = re.sub(r"(?<=_seconds\) > )\d{2,}|(?<=\}\)\) > )\d{2,}|(?<=\], )\d+", is_old, line)
        lines.append(line)
    return "\n".join(lines) + "\n"


class Prometheus:
    """A Prometheus server that scrapes nodes and relays."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder / "prometheus"
        self.folder.mkdir()
        (self.folder / "rules.yml").write_text(with_short_durations(RULES.read_text()))
        jobs = [
            {"job_name": job, "file_sd_configs": [{"files": [f"{self.folder}/{job}.json"], "refresh_interval": "1s"}]}
            for job in ("fen", "fen-interbank", "fen-relay")
        ]
        times = {"scrape_interval": f"{SCRAPE_SECONDS}s", "scrape_timeout": f"{SCRAPE_SECONDS}s", "evaluation_interval": "1s"}
        # JSON is valid YAML.
        config = json.dumps({"global": times, "rule_files": ["rules.yml"], "scrape_configs": jobs})
        (self.folder / "prometheus.yml").write_text(config)
        command = ["prometheus", f"--config.file={self.folder}/prometheus.yml", f"--storage.tsdb.path={self.folder}/data"]
        with (self.folder / "log").open("wb") as log:
            self.process = subprocess.Popen([*command, f"--web.listen-address={ADDRESS}"], stdout=log, stderr=log)

    def watch(self, addresses: list[str], job: str = "fen") -> None:
        """Replaces the scrape targets."""
        file = self.folder / f"{job}.new"
        file.write_text(json.dumps([{"targets": addresses}]))
        file.rename(self.folder / f"{job}.json")

    def fires(self) -> set[str]:
        """Returns the alerts that are firing, excluding pending ones."""
        try:
            with urllib.request.urlopen(f"http://{ADDRESS}/api/v1/alerts", timeout=10) as answer:
                found = json.load(answer)["data"]["alerts"]
        except OSError:
            return {"Prometheus does not respond"}
        return {one["labels"]["alertname"] for one in found if one["state"] == "firing"}
