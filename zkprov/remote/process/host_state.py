"""Former home of the names below."""

# TRANSITION: use the modules that are imported here

from ..files.data_folders import COPY, conflict, content_of_folder, holds_data, set_aside
from ..files.records import layout_record, own_zoo_cfg, record_in, text_in, write
from ..problem import disk_problem
from .fence import check_fence, check_free, control_locked, fence, fence_lost, holder, unfence
from .programs import answer_of, run_program
from .service import at_rest, expect_server, is_active, servers
from .systemd import systemctl, unit_state

__all__ = [
    "COPY",
    "answer_of",
    "at_rest",
    "check_fence",
    "check_free",
    "conflict",
    "content_of_folder",
    "control_locked",
    "disk_problem",
    "expect_server",
    "fence",
    "fence_lost",
    "holder",
    "holds_data",
    "is_active",
    "layout_record",
    "own_zoo_cfg",
    "record_in",
    "run_program",
    "servers",
    "set_aside",
    "systemctl",
    "text_in",
    "unfence",
    "unit_state",
    "write",
]
