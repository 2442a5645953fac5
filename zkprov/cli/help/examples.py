"""The examples at the end of each command's help. tests/unit/cli/help/test_help.py gives each to the real parser."""

from __future__ import annotations

ANY_SCENARIO = ("lab", "break", "SCENARIO")
"""All scenarios of `lab break` share the examples of this path."""


def examples_of(path: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    """Pairs of what an example does, and its command. `path`: the words after `zkprov`.

    A command of `plan` that has no examples of its own plans the first example of its change.
    """
    name = " ".join(("zkprov", *path))
    if name not in EXAMPLES and path[:-1] == ANY_SCENARIO[:-1]:
        shared = examples_of(ANY_SCENARIO)
        return tuple((purpose, line.replace(ANY_SCENARIO[-1], path[-1])) for purpose, line in shared)
    if name not in EXAMPLES and path[:-1] == ("plan",):
        _, change = examples_of(path[1:])[0]
        line = change.replace("zkprov", "zkprov plan", 1).removesuffix(" --dry-run")
        return ("Show the steps, and change nothing.", line), (
            "Save the plan for `zkprov apply`.",
            f"{line} --out plan.json",
        )
    return tuple(EXAMPLES.get(name, {}).items())


EXAMPLES = {
    "zkprov": {
        "Look at your ensemble through one of its servers.":
            "zkprov status --connect zk1:2181",
        "Try zkprov on this machine.":
            "zkprov lab demo",
        "Show how a server would be added, and change nothing.":
            "zkprov -i hosts.yml add-node zk4 --dry-run",
    },
    "zkprov config": {
        "Show which configuration file is in use, and its values.":
            "zkprov config",
        "Start a file for this folder from the values in use.":
            "zkprov config > new.toml",
    },
    "zkprov status": {
        "Look at an ensemble through one of its servers.":
            "zkprov status --connect zk1:2181",
        "Watch an ensemble until Ctrl-C, and serve a live page and metrics at http://127.0.0.1:9141/.":
            "zkprov status -i hosts.yml --watch --listen 9141",
        "Show one line for each ensemble of the inventory.":
            "zkprov status -i hosts.yml --all",
    },
    "zkprov check": {
        "Run all checks, and compare the data below /kafka on all members.":
            "zkprov check -i hosts.yml --trees --subtree /kafka",
        "Run as a plugin of Nagios or Icinga.":
            "zkprov check --connect zk1:2181 --output nagios",
        "Check a manifest before it is applied to a StatefulSet.":
            "zkprov check --statefulset kafka/zk --manifest zk.yaml",
    },
    "zkprov prove": {
        "Check the running ensemble.":
            "zkprov prove -i hosts.yml",
        "Check copies of the servers' files, in copies/zk1, copies/zk2 and so on.":
            "zkprov prove copies",
    },
    "zkprov ok-to-stop": {
        "Check that zk2 may be stopped now.":
            "zkprov ok-to-stop zk2 -i hosts.yml",
        "Check that the servers with the ids 4 and 5 may be down together.":
            "zkprov ok-to-stop 4 5 -i hosts.yml",
        "Check that the pod zk-1 may be deleted now.":
            "zkprov ok-to-stop zk-1 --statefulset kafka/zk",
    },
    "zkprov ok-to-remove": {
        "Check that zk5 may be removed.":
            "zkprov ok-to-remove zk5 -i hosts.yml",
        "Check two removals, and print the answer as JSON.":
            "zkprov ok-to-remove zk4 zk5 -i hosts.yml -o json",
    },
    "zkprov connect-string": {
        "Print the addresses of all members.":
            "zkprov connect-string --connect zk1:2181",
        "Print the value of zookeeper.connect for Kafka.":
            "zkprov connect-string -i hosts.yml --for kafka --chroot /kafka",
    },
    "zkprov discover": {
        "Read the running servers over SSH, and write an inventory.":
            "zkprov discover --connect zk1:2181 --ssh-user ops --out hosts.yml",
        "Check an inventory against the running servers.":
            "zkprov discover -i hosts.yml",
    },
    "zkprov render": {
        "Print the files that zkprov would write on zk1.":
            "zkprov render zk1 -i hosts.yml",
        "Show what your own templates would change on zk1.":
            "zkprov render zk1 -i hosts.yml --templates templates --diff",
        "Check your templates in CI, without access to servers or hosts.":
            "zkprov render zk1 -i hosts.yml --templates templates --offline",
    },
    "zkprov sync": {
        "Make the ensemble match the inventory.":
            "zkprov sync -i hosts.yml",
        "Find drift in a scheduled job: change nothing, and exit 10 if anything differs.":
            "zkprov sync -i hosts.yml --detailed-exitcode",
        "Sync all ensembles of the inventory, the canary ensemble first.":
            "zkprov sync -i fleet.yml --all",
    },
    "zkprov bootstrap": {
        "Show what would be done on the hosts.":
            "zkprov bootstrap -i hosts.yml --dry-run",
        "Create the ensemble on the hosts of the group zk_test.":
            "zkprov bootstrap -i hosts.yml -E zk_test",
    },
    "zkprov adopt": {
        "Show what an adoption would change.":
            "zkprov adopt -i hosts.yml --dry-run",
        "Adopt the ensemble.":
            "zkprov adopt -i hosts.yml",
        "Return to the units and releases from before the adoption.":
            "zkprov adopt -i hosts.yml --revert",
    },
    "zkprov leave": {
        "Show what would be removed, and what would stay.":
            "zkprov leave -i hosts.yml --dry-run",
        "Stop using zkprov for this ensemble.":
            "zkprov leave -i hosts.yml",
    },
    "zkprov add-node": {
        "Add zk4, after you have confirmed the plan.":
            "zkprov add-node zk4 -i hosts.yml",
        "Add zk6 as an observer, which has no vote.":
            "zkprov add-node zk6 -i hosts.yml --role observer",
        "Add all hosts that are not members yet, without a question.":
            "zkprov add-node --all-missing -i hosts.yml --wait --yes",
    },
    "zkprov remove-node": {
        "Remove zk5, after you have confirmed the plan.":
            "zkprov remove-node zk5 -i hosts.yml",
        "Remove two servers, and give their clients two minutes to leave.":
            "zkprov remove-node zk4 zk5 -i hosts.yml --drain 2m",
    },
    "zkprov replace-node": {
        "Replace zk2 with the new host zk4.":
            "zkprov replace-node zk2 zk4 -i hosts.yml",
        "Bring zk2 back after it got a new, empty disk.":
            "zkprov replace-node zk2 --same-host -i hosts.yml",
    },
    "zkprov set-role": {
        "Give the observer zk4 a vote.":
            "zkprov set-role zk4 participant -i hosts.yml",
        "Make the voter zk5 an observer.":
            "zkprov set-role zk5 observer -i hosts.yml",
    },
    "zkprov set-address": {
        "Show how the address of zk2 would change.":
            "zkprov set-address zk2 -i hosts.yml --dry-run",
        "Give zk2 the address that the inventory has for it.":
            "zkprov set-address zk2 -i hosts.yml",
    },
    "zkprov restart": {
        "Restart all members, one at a time.":
            "zkprov restart -i hosts.yml",
        "Restart only zk2.":
            "zkprov restart zk2 -i hosts.yml",
        "Apply the settings that you changed in the inventory.":
            "zkprov restart --config -i hosts.yml",
    },
    "zkprov upgrade": {
        "Upgrade the ensemble to 3.9.7.":
            "zkprov upgrade --to 3.9.7 -i hosts.yml",
        "Run 3.9.7 on one server for an hour before the others get it.":
            "zkprov upgrade --to 3.9.7 -i hosts.yml --soak 1h",
        "Upgrade all ensembles of the inventory, zk_test first.":
            "zkprov upgrade --to 3.9.7 -i hosts.yml --all --canary zk_test",
    },
    "zkprov downgrade": {
        "Show how the ensemble would return to 3.8.4.":
            "zkprov downgrade --to 3.8.4 -i hosts.yml --reason 'ticket 4711' --dry-run",
        "Return to 3.8.4.":
            "zkprov downgrade --to 3.8.4 -i hosts.yml --reason 'ticket 4711'",
    },
    "zkprov heal": {
        "Compare the sides of the split, and change nothing.":
            "zkprov heal -i hosts.yml --dry-run",
        "Repair the split. zkprov asks which side to keep.":
            "zkprov heal -i hosts.yml",
        "Keep the side that zk1 is on.":
            "zkprov heal -i hosts.yml --keep zk1",
    },
    "zkprov recover": {
        "Show what a recovery would do, and change nothing.":
            "zkprov recover -i hosts.yml --wiped zk2='new disk' --dead zk3='fire' --dry-run",
        "Rebuild the ensemble after zk2 lost its disk and zk3 was destroyed.":
            "zkprov recover -i hosts.yml --wiped zk2='new disk' --dead zk3='fire'",
    },
    "zkprov salvage": {
        "Save the stranded writes of the last run, a repair, to the file `writes`.":
            "zkprov salvage from last -i hosts.yml --out writes",
        "List them.":
            "zkprov salvage show writes",
        "Replay those below /app.":
            "zkprov salvage apply writes --only /app -i hosts.yml",
    },
    "zkprov salvage from": {
        "Save the stranded writes of the last run, a repair, to the file `writes`.":
            "zkprov salvage from last -i hosts.yml --out writes",
        "Find them in a data folder on the host zk4.":
            "zkprov salvage from zk4:/var/lib/zookeeper -i hosts.yml --out writes",
    },
    "zkprov salvage show": {
        "List the stranded writes in the file `writes`.":
            "zkprov salvage show writes",
        "List only the deletions below /app.":
            "zkprov salvage show writes --only /app --kind delete",
    },
    "zkprov salvage apply": {
        "Show which writes of the file `writes` would be replayed.":
            "zkprov salvage apply writes --only / -i hosts.yml --dry-run",
        "Replay the writes below /app.":
            "zkprov salvage apply writes --only /app -i hosts.yml",
    },
    "zkprov salvage compare": {
        "Compare a copy of a data folder with the running ensemble.":
            "zkprov salvage compare copies/zk4 -i hosts.yml",
        "Compare two data folders, and show every difference.":
            "zkprov salvage compare copies/zk4 copies/zk1 --max-entries 0",
    },
    "zkprov plan": {
        "Show the steps that would add zk4.":
            "zkprov plan add-node zk4 -i hosts.yml",
        "Save the plan of an upgrade for a review.":
            "zkprov plan upgrade --to 3.9.7 -i hosts.yml --out plan.json",
        "Run the saved plan.":
            "zkprov apply plan.json -i hosts.yml",
    },
    "zkprov plan add-node": {
        "Show the steps that would add zk4.":
            "zkprov plan add-node zk4 -i hosts.yml",
        "In CI: save a plan, and exit 10 if a host is not a member yet.":
            "zkprov plan add-node --all-missing -i hosts.yml --out plan.json --detailed-exitcode",
    },
    "zkprov plan restart": {
        "Show the order in which the members would restart.":
            "zkprov plan restart -i hosts.yml",
        "Save a plan that applies the settings of the inventory.":
            "zkprov plan restart --config -i hosts.yml --out plan.json",
    },
    "zkprov plan upgrade": {
        "Show the upgrade path to 3.9.7, and its steps.":
            "zkprov plan upgrade --to 3.9.7 -i hosts.yml",
        "In CI: save a plan, and exit 10 if there is something to upgrade.":
            "zkprov plan upgrade --to 3.9.7 -i hosts.yml --out plan.json --detailed-exitcode",
    },
    "zkprov plan heal": {
        "Compare the sides of the split.":
            "zkprov plan heal -i hosts.yml",
        "Save a plan that keeps the side that zk1 is on.":
            "zkprov plan heal -i hosts.yml --keep zk1 --out plan.json",
    },
    "zkprov plan configure": {
        "Show line by line how the files on the hosts would change.":
            "zkprov plan configure -i hosts.yml --diff",
        "In CI: exit 10 if a host differs from the inventory.":
            "zkprov plan configure -i hosts.yml --detailed-exitcode",
    },
    "zkprov show": {
        "Read a saved plan before you approve it.":
            "zkprov show plan.json",
        "Print it as a comment for a pull request.":
            "zkprov show plan.json --output markdown",
    },
    "zkprov apply": {
        "Run a saved plan, after you have confirmed it.":
            "zkprov apply plan.json -i hosts.yml",
        "In CI: run it without a question, and write a JUnit report.":
            "zkprov apply plan.json -i hosts.yml --yes --junit report.xml",
    },
    "zkprov resume": {
        "Continue the unfinished run of the ensemble.":
            "zkprov resume -i hosts.yml",
        "Continue it, and give a slow server more time.":
            "zkprov resume -i hosts.yml --step-timeout 10m",
    },
    "zkprov abort": {
        "End the unfinished run of the ensemble.":
            "zkprov abort -i hosts.yml",
        "End an upgrade, and leave each member on the release that it runs now.":
            "zkprov abort -i hosts.yml --no-rollback",
    },
    "zkprov pause": {
        "Block changes during an incident.":
            "zkprov pause -i hosts.yml --reason 'incident 4711'",
        "Block changes of one ensemble of the inventory.":
            "zkprov pause -i hosts.yml -E zk_prod --reason 'freeze until Monday'",
    },
    "zkprov unpause": {
        "Allow changes again.":
            "zkprov unpause -i hosts.yml",
        "Then continue the run that the pause has stopped.":
            "zkprov resume -i hosts.yml",
    },
    "zkprov history": {
        "List the newest runs.":
            "zkprov history",
        "List the upgrades of the last 30 days.":
            "zkprov history --kind upgrade --since 30d",
        "Show every event of the last run.":
            "zkprov history last",
    },
    "zkprov report": {
        "Show what the last run did.":
            "zkprov report last",
        "Write a web page with its timeline.":
            "zkprov report last --html report.html",
    },
    "zkprov runbook": {
        "Check a runbook for errors.":
            "zkprov runbook validate patching.yml",
        "Show what it would do, and when.":
            "zkprov runbook run patching.yml -i hosts.yml --dry-run",
        "Print a systemd timer that runs it unattended.":
            "zkprov runbook schedule patching.yml -i hosts.yml",
    },
    "zkprov runbook run": {
        "Show what the runbook would do, and when.":
            "zkprov runbook run patching.yml -i hosts.yml --dry-run",
        "Wait for its window and run it, with a value for its parameter `to`.":
            "zkprov runbook run upgrade.yml -i hosts.yml --set to=3.9.7 --wait",
        "Continue with the step that failed, after you have fixed the cause.":
            "zkprov runbook run patching.yml -i hosts.yml --retry",
    },
    "zkprov runbook approve": {
        "Approve the step with the name \"go ahead\".":
            "zkprov runbook approve upgrade.yml 'go ahead' -i hosts.yml",
        "Reject it.":
            "zkprov runbook approve upgrade.yml 'go ahead' -i hosts.yml --refuse",
        "On another machine: show the request that waits, and ask.":
            "zkprov runbook approve -i hosts.yml",
    },
    "zkprov runbook schedule": {
        "Print a systemd service and its timer.":
            "zkprov runbook schedule patching.yml -i hosts.yml",
        "Print a file for cron that runs the runbook as the user ops.":
            "zkprov runbook schedule patching.yml -i hosts.yml --cron --user ops",
    },
    "zkprov runbook schema": {
        "Print the schema.":
            "zkprov runbook schema",
        "Save it for your editor.":
            "zkprov runbook schema > runbook.json",
    },
    "zkprov runbook status": {
        "List the newest runs of runbooks.":
            "zkprov runbook status",
        "List those of one ensemble as JSON.":
            "zkprov runbook status -E zk_prod -o json",
    },
    "zkprov runbook validate": {
        "Check two runbooks.":
            "zkprov runbook validate patching.yml upgrade.yml",
        "Check a runbook with a value for its parameter `to`.":
            "zkprov runbook validate upgrade.yml --set to=3.9.7",
    },
    "zkprov lab": {
        "Start three servers on this machine.":
            "zkprov lab up",
        "Add a fourth. Commands use the lab if you name no inventory.":
            "zkprov add-node zk4",
        "Stop the servers, and delete their data.":
            "zkprov lab down",
    },
    "zkprov lab up": {
        "Start three servers.":
            "zkprov lab up",
        "Start a lab in which you can rehearse an upgrade.":
            "zkprov lab up --release 3.8.4 --also 3.9.7",
        "Start a second lab, with data and 200 writes a second.":
            "zkprov lab up --name busy --znodes 100000 --load 200",
    },
    "zkprov lab down": {
        "Remove your only lab.":
            "zkprov lab down",
        "Remove the lab with the name busy.":
            "zkprov lab down --name busy",
    },
    "zkprov lab list": {
        "Show all your labs.":
            "zkprov lab list",
        "Print them as JSON.":
            "zkprov lab list -o json",
    },
    "zkprov lab status": {
        "Show the servers of your only lab.":
            "zkprov lab status",
        "Print those of the lab with the name busy as JSON.":
            "zkprov lab status --name busy -o json",
    },
    "zkprov lab demo": {
        "Run the tour.":
            "zkprov lab demo",
        "Run it more slowly, so that you can watch each server join.":
            "zkprov lab demo --settle 10s",
    },
    "zkprov lab fill": {
        "Fill the lab up to 100,000 znodes.":
            "zkprov lab fill --znodes 100000",
        "Fill it with large znodes.":
            "zkprov lab fill --znodes 5000 --znode-size 20000",
    },
    "zkprov lab load": {
        "Start 200 writes a second, for ten minutes.":
            "zkprov lab load --rate 200 --duration 10m",
        "Show the longest write pause so far, and check that no write was lost.":
            "zkprov lab load",
        "End the load.":
            "zkprov lab load --stop",
    },
    "zkprov lab break": {
        "Explain all scenarios.":
            "zkprov lab break --list",
        "Create a second leader.":
            "zkprov lab break outage",
        "Kill one server.":
            "zkprov lab break kill zk3",
    },
    "zkprov lab break SCENARIO": {
        "Simulate this incident in a lab.":
            "zkprov lab break SCENARIO",
        "Then see how zkprov reports it.":
            "zkprov status",
    },
    "zkprov lab break freeze": {
        "Freeze zk3.":
            "zkprov lab break freeze zk3",
        "Let it continue.":
            "zkprov lab break thaw zk3",
    },
    "zkprov lab break thaw": {
        "Let zk3 continue.":
            "zkprov lab break thaw zk3",
        "Do that in the lab with the name busy.":
            "zkprov lab break thaw zk3 --name busy",
    },
    "zkprov lab break kill": {
        "Kill zk3.":
            "zkprov lab break kill zk3",
        "Start it again.":
            "zkprov lab up",
    },
    "zkprov canary": {
        "Write until you press Ctrl-C, then check that no write was lost.":
            "zkprov canary -i hosts.yml",
        "Write for ten minutes, and print the result as JSON.":
            "zkprov canary --connect zk1:2181 --for 10m -o json",
    },
    "zkprov notify": {
        "Test the receiver in ZKPROV_NOTIFY.":
            "zkprov notify test",
        "Test all receivers of a runbook.":
            "zkprov notify test --runbook patching.yml",
    },
    "zkprov notify test": {
        "Test the receiver in ZKPROV_NOTIFY.":
            "zkprov notify test",
        "Test a command, which gets the notification as JSON on stdin.":
            "zkprov notify test /usr/local/bin/page",
        "Test all receivers of a runbook.":
            "zkprov notify test --runbook patching.yml",
    },
    "zkprov backup": {
        "Make a backup on the hosts.":
            "zkprov backup create -i hosts.yml",
        "Test that the newest backup can be loaded.":
            "zkprov backup verify -i hosts.yml",
        "Copy it to the folder `backups` on this machine.":
            "zkprov backup fetch backups -i hosts.yml",
    },
    "zkprov backup create": {
        "Back up the ensemble.":
            "zkprov backup create -i hosts.yml",
        "Save the data of zk2, instead of a follower that zkprov chooses.":
            "zkprov backup create -i hosts.yml --data-of zk2",
        "Back up all ensembles of the inventory.":
            "zkprov backup create -i hosts.yml --all",
    },
    "zkprov backup list": {
        "List the backups on all hosts.":
            "zkprov backup list -i hosts.yml",
        "Print them as JSON.":
            "zkprov backup list -i hosts.yml -o json",
    },
    "zkprov backup verify": {
        "Test the newest backup that has data.":
            "zkprov backup verify -i hosts.yml",
        "Give a large backup more time to load.":
            "zkprov backup verify -i hosts.yml --load-timeout 10m",
    },
    "zkprov backup fetch": {
        "Copy the newest backup that has data to the folder `backups`.":
            "zkprov backup fetch backups -i hosts.yml",
        "Copy only what zk2 has.":
            "zkprov backup fetch backups -i hosts.yml --host zk2",
    },
    "zkprov backup restore": {
        "Show what a restore of the newest backup would do, and change nothing.":
            "zkprov backup restore -i hosts.yml --dry-run",
        "Restore one backup, and wait until all members are back.":
            "zkprov backup restore 20261222T113351Z-4f1c2a -i hosts.yml --wait",
        "Restore a fetched copy, after the host that had the backup was destroyed.":
            "zkprov backup restore -i hosts.yml --from backups --dead zk1='fire'",
    },
    "zkprov retired": {
        "List the removed servers.":
            "zkprov retired list -i hosts.yml",
        "Confirm that the disk of the server with the id 2 no longer exists.":
            "zkprov retired attest 2 -i hosts.yml --destroyed --reason 'shredded, ticket 4711'",
        "Then allow a new server to use that id.":
            "zkprov retired clear 2 -i hosts.yml",
    },
    "zkprov retired list": {
        "List the removed servers.":
            "zkprov retired list -i hosts.yml",
        "Print them as JSON.":
            "zkprov retired list -i hosts.yml -o json",
    },
    "zkprov retired attest": {
        "Confirm that the disk of the server with the id 2 no longer exists.":
            "zkprov retired attest 2 -i hosts.yml --destroyed --reason 'shredded, ticket 4711'",
        "Confirm that the disk of the server with the id 5 is empty.":
            "zkprov retired attest 5 -i hosts.yml --wiped --reason 'host was reinstalled'",
    },
    "zkprov retired clear": {
        "First confirm that the disk of the server with the id 2 is empty.":
            "zkprov retired attest 2 -i hosts.yml --wiped --reason 'host was reinstalled'",
        "Then forget that server.":
            "zkprov retired clear 2 -i hosts.yml",
    },
    "zkprov grant": {
        "Show the permissions that the user of the inventory would get.":
            "zkprov grant -i hosts.yml --dry-run",
        "Allow the SASL user zkadmin to change members.":
            "zkprov grant -i hosts.yml --to sasl:zkadmin",
    },
    "zkprov completion": {
        "Install the completion for bash, with the package bash-completion.":
            "zkprov completion bash > ~/.local/share/bash-completion/completions/zkprov",
        "Install it for fish.":
            "zkprov completion fish > ~/.config/fish/completions/zkprov.fish",
    },
    "zkprov help": {
        "Explain a command.":
            "zkprov help add-node",
        "Search the manual.":
            "zkprov help rotate certificates",
        "Show a section of a page. Its first words are enough.":
            "zkprov help reference/rules R2",
    },
    "zkprov version": {
        "Show the version.":
            "zkprov version",
        "This option does the same.":
            "zkprov --version",
    },
}  # fmt: skip
"""Command → what an example does → its command line. The most common use comes first."""
