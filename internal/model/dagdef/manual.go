package dagdef

// Manual returns a schedule that starts no runs, and keeps what gives the dates of a run their meaning.
func (s *Schedule) Manual() Schedule {
	manual := *s
	manual.When, manual.After, manual.Assets, manual.Once, manual.Continuous = "", nil, nil, false, false
	return manual
}

// ForTest is Manual for weir test, whose run must have the interval that the schedule gives its day.
func (s *Schedule) ForTest() Schedule {
	if s.When == "" || s.Timetable != "" { // Airflow infers the interval from the logical date
		return s.Manual()
	}
	return Schedule{When: s.When, Zone: s.Zone, End: "1970-01-02"} // it has ended, so it starts nothing
}
