package dagdef

// Manual returns a schedule that starts no runs, and keeps what gives the dates of a run their meaning.
func (s *Schedule) Manual() Schedule {
	manual := *s
	manual.When, manual.After, manual.Assets, manual.Once, manual.Continuous = "", nil, nil, false, false
	return manual
}
