package frames

import (
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/resolve"
)

// A Definer is an Env that remembers its session as it was when each relation was defined. Spark analyzes a DataFrame
// at that moment, so later changes of the session do not reach it.
type Definer interface {
	Definition(*wire.Relation) Definition
}

// A Definition is what one relation, without its inputs, keeps of its session.
type Definition struct {
	Settings dialect.Settings
	// Seed is the same in each action, and differs between relations. It is empty if the relation has no identity.
	Seed string
	// Bind gives the names of tables and functions in SQL the meaning that they had. It may be nil.
	Bind func(syntax.Node) (syntax.Node, error)
}

// A node is a relation while it is translated.
type node struct {
	Definition
	seeds     []*seed // of its random functions
	unseeded  bool    // it has a random function that cannot be given a seed
	readsView bool    // whose query is not in its SQL
}

// asDefined translates a relation under its Definition. Relations with different settings never share a SELECT.
func (t *Translator) asDefined(r *wire.Relation) *dataset {
	outer, around := t.node, t.resolver().Scope.Settings
	defer func() { t.node = outer }() // also after a mistake, which root may recover from
	own := &node{Definition: Definition{Settings: around}}
	if definer, ok := t.env.(Definer); ok {
		own.Definition = definer.Definition(r)
	}
	t.node = own
	d := t.cached(r, t.translate(r))
	t.node = outer
	if own.Settings != around {
		d.block.Hints = resolve.HintsFor(own.Settings)
		d.wrap()
	}
	return d
}

// resolver returns what names and expressions mean in the relation that is being translated.
func (t *Translator) resolver() resolve.Options {
	o := must(t.env.Resolver())
	if t.node != nil {
		o.Scope.Settings = t.node.Settings
	}
	return o
}

// hints returns those of a new SELECT. Each one that differs from the session has them, because a subquery may also
// run on its own, as that of a cache does.
func (t *Translator) hints() []*syntax.Hint {
	if t.node == nil || t.node.Settings == must(t.env.Resolver()).Scope.Settings {
		return nil
	}
	return resolve.HintsFor(t.node.Settings)
}

// bindNames applies Definition.Bind to SQL that the script has written.
func bindNames[N syntax.Node](t *Translator, written N) N {
	if t.node == nil || t.node.Bind == nil {
		return written
	}
	return must(t.node.Bind(written)).(N)
}
