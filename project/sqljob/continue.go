package sqljob

// continueOutput places an output whose inputs cannot be replayed. old is its visible version, or nil if it is new.
func (p *planner) continueOutput(o output, old *output, r replay) {
	p.refuse("%s needs all rows of its inputs again, but %s", o.table, r.gap)
}
