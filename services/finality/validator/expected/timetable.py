"""The timetable is in `finality.site.promises`, because dry runs use it too."""

from finality.site.promises.timetable import Run, Timetable

__all__ = ["Run", "Timetable"]
