"""Follows a section of the manual as an operator does: the page decides what is done, and in which order."""

import re
import shlex

from manual import Section
from waiting import Fault

from sierradb import SierraError

LANGUAGES = ("python", "redis", "sh", "sql")


def nothing(*_):
    """The action for a step that asks nothing of this application."""


class Steps:
    """`names` replaces the names of the page's example in its blocks. `values` are the variables of the blocks."""

    def __init__(self, shop, link, names=None, **values):
        self.shop = shop
        self.section = Section(link)
        self.names = names or {}
        self.values = values

    def follow(self, actions):
        for _ in self.walk(actions):
            pass

    def walk(self, actions):
        """Runs all blocks, and the action of each phrase in the prose, with requests in between. It yields each phrase
        once its action is done. The action for a phrase inside a block gets that block, and decides how it runs."""
        may_kill = True
        for phrase, block in self._plan(actions):
            if phrase and actions[phrase] is nothing:
                continue
            if block and block.language != "sh" and may_kill:
                may_kill = False
                self.shop.store.kill_a_node()
            if block:
                actions.get(phrase, self.run)(block)
            else:
                actions[phrase]()
            self.shop.serve_requests()
            yield phrase

    def _plan(self, actions):
        section = self.section
        plan = {block.start: (None, block) for block in section.blocks if block.language in LANGUAGES}
        for phrase in actions:
            if (offset := section.find(phrase)) is not None:
                block = section.block_at(offset)
                plan[block.start if block else offset] = phrase, block
        for number, step in enumerate(section.numbered_steps(), 1):
            if not any(offset in step for offset in plan) and not section.is_planted:
                raise Fault(f"step {number} of {section.link} has neither a block nor an action in this test")
        return [plan[offset] for offset in sorted(plan)]

    def renamed(self, code):
        if not self.names:
            return code
        names = "|".join(map(re.escape, sorted(self.names, key=len, reverse=True)))
        return re.sub(rf"(?<![\w-])({names})(?![\w-])", lambda match: self.names[match[0]], code)

    def run(self, block):
        return self.run_code(block.language, block.code)

    def run_code(self, language, code):
        code = self.renamed(code)
        if language == "sh":
            return self.shop.store.shell(code, **self.values)
        if language == "sql":
            return self.shop.sql.execute(code)
        if language == "python":
            self.values.setdefault("db", self.shop.db)
            return exec(code, self.values)
        return [self._send(shlex.split(line)) for line in code.splitlines()]

    def _send(self, words):
        try:
            return self.values.get("db", self.shop.db).execute(*words, repeatable=True)
        except SierraError as error:
            if words[:2] == ["EGROUP", "DROP"] and error.code == "NOTFOUND":  # an earlier try has dropped the group
                return None
            raise
