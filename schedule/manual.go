package schedule

// Manual returns a schedule that starts no runs, and keeps what gives the dates of a run their meaning.
func (s *Schedule) Manual() Schedule {
	return Schedule{Zone: s.Zone, Start: s.Start, End: s.End, Catchup: s.Catchup, Overlap: s.Overlap, Timetable: s.Timetable}
}
