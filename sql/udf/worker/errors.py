"""The errors that the worker reports."""


class Failed(Exception):
    """The function cannot run, whatever the rows are."""


class Raised(Exception):
    """The function has no result for some rows of a batch."""


class Mismatch(Exception):
    """A value does not have the type that the function declares."""
