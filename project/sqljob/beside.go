package sqljob

// runBeside decides what becomes of an old view, which may be nil, while its staged successor is computed.
func (p *planner) runBeside(old *output) {
	if old != nil && !p.facts.Failing {
		p.retire(*old)
	}
}
