"""Gives nodes the CPU before other tests. A node that is starved of it looks dead to the others."""

PRIORITIZE = ("sh", "-c", '{ echo -15 >/proc/self/autogroup; } 2>/dev/null; exec nice -n -15 "$@"', "sh")
"""Executes its arguments with a high priority. Start it with `start_new_session=True`: with autogroups, Linux shares
the CPU equally between sessions, of which other tests start many, and `nice` only counts within one."""
