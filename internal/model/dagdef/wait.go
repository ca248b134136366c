package dagdef

import (
	"fmt"
	"time"
)

// ClockTime reads a time of the day, 15:04.
func ClockTime(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	t, err := time.Parse("15:04", text)
	if err != nil {
		return 0, fmt.Errorf("%q is no time of the day: write it as 06:30", text)
	}
	return time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute, nil
}

// until returns when a Wait for a time of the day ends, for a run whose interval ends at end. Without such a time, it
// returns the zero time: a backfill or a test may start a run whose interval has not ended.
func (w *Wait) until(end time.Time) time.Time {
	d, err := ClockTime(w.Until)
	if err != nil || w.Until == "" {
		return time.Time{}
	}
	return time.Date(end.Year(), end.Month(), end.Day(), int(d/time.Hour), int(d%time.Hour/time.Minute), 0, 0, end.Location())
}

// Over tells whether the times of w have passed, for a run whose interval ends at end and a
// task that began at began.
func (w *Wait) Over(now, began, end time.Time) bool {
	return !now.Before(began.Add(w.For)) && !now.Before(w.until(end))
}

// Ends returns when the times of w have passed, as Over has them.
func (w *Wait) Ends(began, end time.Time) time.Time {
	a, b := began.Add(w.For), w.until(end)
	if a.After(b) {
		return a
	}
	return b
}
