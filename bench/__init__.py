"""Benchmarks. Each module measures one thing, prints its figures, and ends with 1 if
one of them is beyond its limit.

If there is something to compare with, a figure is a ratio of medians within one run, because
ratios differ less between machines. Other limits of time are scaled by the speed of the machine (`_figures.on_this_machine`).
"""

import logging

# The benchmarks stop servers while kazoo clients write. Python prints each "Connection dropped" warning
# unless the logger has a handler.
logging.getLogger("kazoo").addHandler(logging.NullHandler())
