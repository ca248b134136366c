package flowjob

import (
	"slices"

	"github.com/weirstream/weir/connectors/console"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// chooseChanges decides which sinks apply deletes, and whether rows carry the key and the headers of their records.
func (c *compiler) chooseChanges(d *demand) {
	if d.queried { // the changes of its result are not those of the sources
		c.queryKeyed = d.queryKeyed
		return
	}
	keyed := !d.windowed && c.anySource(func(in *spec.Input) bool { return in.Source.Keyed })
	deletes := c.anySource(func(in *spec.Input) bool { return in.Deletes })
	described := c.anySource(func(in *spec.Input) bool { return in.Described })
	logged := c.changeFields() != nil
	namesKind := d.readsKind || c.anySource(func(in *spec.Input) bool { return column.FieldIndex(in.Fields, record.KindField) >= 0 })
	ownWay := logged && (namesKind || d.scriptGetsKind)
	for _, s := range c.sinks {
		for _, one := range s.chain() {
			key, headers := one.inherits()
			c.envelopes = c.envelopes || keyed && (key || headers || described && one.spec.Infers(one.settings.values))
		}
		inheritsKey, _ := s.inherits()
		hasKey := s.spec.Deletes && (keyed && inheritsKey || s.spec.KeyColumns(s.settings.values) != nil)
		switch option := spec.ChangesOption.Name; {
		case s.settings.Text(option) == spec.ChangesAsEvents:
		case s.settings.Text(option) != spec.ApplyChanges:
			publishes := logged && s.spec.Log && s.passesKind // it writes complete change events
			s.changes = deletes && hasKey && !d.windowed && !ownWay && !publishes
			s.ignoresDeletes = deletes && hasKey && !d.windowed && !s.changes
			// A stored flow goes on, because its pack cannot be edited.
			if logged && !s.changes && !namesKind && !s.seesKind() && !c.flow.stored {
				c.refuseUnmarked(s, d, hasKey)
			}
		case !deletes:
			s.settings.Fault(option, "no source of this flow yields deletes: leave changes out")
		case d.windowed:
			s.settings.Fault(option, "a window takes changes as events, and its results are never deleted: leave changes out")
		case !hasKey:
			s.settings.Fault(option, "a sink applies changes by key: give it %s", s.spec.KeyOption)
		default:
			s.changes = true
		}
	}
}

// seesKind reports whether a sink tells deletes and old rows from new ones, or need not because it stores nothing. A
// sink that makes columns of undeclared fields leaves the change type out.
func (s *sink) seesKind() bool {
	dropsKind := func(one *sink) bool { return one.needsTypes() || one.spec.Infers(one.settings.values) }
	return s.spec.Name == console.Kind || s.passesKind && !slices.ContainsFunc(s.chain(), dropsKind)
}

// refuseUnmarked reports a sink that would get the deletes and the old rows of a change log as new rows.
func (c *compiler) refuseUnmarked(s *sink, d *demand, hasKey bool) {
	const declare = "declare _change_type under the source's fields"
	switch {
	case d.windowed:
		c.at(s.key, "the window would add the source's deletes and updates like inserts: follow them with an sql step "+
			"and its key, or choose the events with a step such as where: _change_type = 'insert'")
	case hasKey:
		c.at(s.key, "a script gets _change_type, so this sink would write deletes as rows: "+
			"set changes: apply, or changes: events if the script handles them")
	case d.scriptGetsKind:
		c.at(s.key, "this sink would get the source's deletes and updates as new rows: if the script handles them, %s", declare)
	case s.spec.Deletes && s.spec.KeyOption != "":
		c.at(s.key, "this sink would append the source's deletes and updates as new rows: give it %s to apply them, "+
			"or %s and keep it in the rows to store events", s.spec.KeyOption, declare)
	default:
		c.at(s.key, "this sink would get the source's deletes and updates as new rows: %s, and keep it in the rows", declare)
	}
}

func (c *compiler) anySource(is func(*spec.Input) bool) bool {
	return slices.ContainsFunc(c.sources, func(s *source) bool { return is(s.input) })
}

// appliesChanges reports whether any sink applies deletes.
func (c *compiled) appliesChanges() bool {
	return slices.ContainsFunc(c.sinks, func(s *sink) bool { return s.changes })
}

// changeFields returns the fields that the sources add to the rows of a change log.
func (c *compiled) changeFields() (names []string) {
	for _, s := range c.sources {
		names = append(names, s.input.ChangeFields...)
	}
	return names
}

// inherits reports whether the sink would write the key and the headers of a row's record.
func (s *sink) inherits() (key, headers bool) {
	if s.spec.Inherits == nil {
		return false, false
	}
	return s.spec.Inherits(s.settings.values)
}
