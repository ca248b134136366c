package calendar

import "time"

// AsAirflow returns a rule that treats changes of the clocks as Airflow does, if it names hours. A time that occurs
// twice is due the second time. Of the times in a gap the first is due, later by the length of the gap.
func (r Rule) AsAirflow() Rule {
	r.late = r.once
	return r
}

const daySeconds = 24 * 60 * 60

// offsets returns those of the zone a day before and a day after an instant.
func (r Rule) offsets(unix int64) (before, after int64) {
	return offset(r.at(unix - daySeconds)), offset(r.at(unix + daySeconds))
}

// lateInstant returns when a marked time is due by Airflow's rules, or false if it is not.
func (r Rule) lateInstant(shown int64) (time.Time, bool) {
	before, after := r.offsets(shown)
	exists := func(shown, with int64) bool { return offset(r.at(shown-with)) == with }
	if exists(shown, after) {
		return r.at(shown - after), true
	}
	previous, ok := r.face.prev(shown)
	firstInGap := !ok || shown-previous >= after-before || exists(previous, before)
	return r.at(shown - before), exists(shown, before) || firstInGap
}

func (r Rule) nextLate(after time.Time) time.Time {
	a, b := r.offsets(after.Unix())
	for shown, ok := r.face.next(after.Unix() + min(a, b)); ok; shown, ok = r.face.next(shown + 1) {
		if at, due := r.lateInstant(shown); due && at.After(after) {
			return at
		}
	}
	return time.Time{}
}

func (r Rule) prevLate(before time.Time) time.Time {
	a, b := r.offsets(before.Unix())
	for shown, ok := r.face.prev(before.Unix() + max(a, b) + 1); ok; shown, ok = r.face.prev(shown) {
		if at, due := r.lateInstant(shown); due && at.Before(before) {
			return at
		}
	}
	return time.Time{}
}
