"""Faults that the manual has had. Each is planted into the text of its page, and one trial must then find it."""

from dataclasses import dataclass

RESTORE = "operating/backup-and-restore.md"
CHANGES = "guides/changes.md"
GROUPS = "operating/consumer-groups.md"
IMPORT = "guides/import-export.md"


@dataclass(frozen=True)
class Planted:
    trial: str
    finding: str  # a regular expression
    page: str
    changes: dict


PLANTED = {
    "reset_doubles_rows": Planted(
        "reset",
        "table amounts: [1-9]|STUCK .* UniqueViolation",
        "guides/read-models.md",
        {
            "LOCK TABLE sierradb_checkpoints IN EXCLUSIVE MODE;": "DELETE FROM orders;",
            "DELETE FROM orders; COMMIT;": "COMMIT;",
        },
    ),
    "second_import_repeats_jobs": Planted("migrate", "job repeated", IMPORT, {"Placed FROM LATEST": "Placed FROM 0"}),
    "replaced_event_twice_in_a_table": Planted(
        "replace_applied", "table directory", CHANGES, {"Rebuild each read model": ""}
    ),
    "replaced_event_twice_in_a_worker": Planted(
        "replace_applied", "job repeated: mail, Paid", CHANGES, {"db.once(wrong.id).id": "None"}
    ),
    # That flag makes an undo write tombstones for all other trimmed events.
    "second_undo_fails": Planted(
        "wrong_trim/wrong_trim",
        "no source has",
        RESTORE,
        {'order- --undo-from "$ARCHIVE" "$OLD"': 'order- --compact "$ARCHIVE"'},
    ),
    "forget_leaves_a_model_stuck": Planted(
        "forget+behind",
        "model directory: STUCK",
        "guides/deletion-and-retention.md",
        {"Check that each read model": ""},
    ),
    "rollback_leaves_jobs_parked": Planted(
        "add_missing_case", "job parked: remind", CHANGES, {"EGROUP REPLAY mail ALL": "EGROUP LIST"}
    ),
    "undo_leaves_a_wrong_snapshot": Planted(
        "replace_unreadable,wrong_trim", "snapshot: order-0", RESTORE, {"db.erase_snapshots(stream)": "pass"}
    ),
    "move_corrects_no_mail": Planted("run_again", "job not corrected", GROUPS, {"> AGAIN fix-1 ```": ">\n    ```"}),
    "run_leaves_jobs_parked": Planted("run_again", "job parked: mail", GROUPS, {"EGROUP REPLAY mail ALL": "PING"}),
    "going_back_drops_a_replacement": Planted(
        "replace_unreadable~go_back",
        "store: 0 extra .* 1 missing",
        RESTORE,
        {"replace_event(db, event, right)": "pass"},
    ),
    "going_back_leaves_an_address": Planted(
        "go_back/erase+behind",
        "table directory: 1 extra .*street",
        RESTORE,
        {'db.once(id).step("removal").commit([removal])': "pass"},
    ),
    "migration_keeps_a_customer": Planted(
        "migrate/forget",
        "files: .* has erased data",
        IMPORT,
        {"new.forget_all(forgotten)": "", "new.await_deleted(new.end(), erased=True)": ""},
    ),
    "restore_parks_jobs_again": Planted(
        "replay~lost_disk", "job parked: mail", RESTORE, {"EGROUP REPLAY mail ALL": "EGROUP LIST"}
    ),
}
