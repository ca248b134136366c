package view

import "github.com/weirstream/weir/deltalake/column"

// A Continuation is a plan.Continuation. A graph has all of it, so that a savepoint can be restored without its plan.
type Continuation struct {
	Inputs    []string `json:"inputs,omitempty"`
	Inherited []string `json:"inherited,omitempty"`
	Frozen    bool     `json:"frozen,omitempty"`
	IDs       int      `json:"ids,omitempty"`
}

// A Carry says how a view takes over from its previous query. It is declared until that has happened.
type Carry struct {
	// From is the fingerprint of the query whose stored rows stay. If it is empty, a new build replaces them.
	From    string          `json:"from,omitempty"`
	Columns []CarriedColumn `json:"columns,omitempty"` // for each column of the view
}

// A CarriedColumn says which value a column gets in a stored row. The zero value means null.
type CarriedColumn struct {
	From  string `json:"from,omitempty"`  // a stored column, which is converted as by TRY_CAST
	Value string `json:"value,omitempty"` // or an expr.Tree over the stored columns, as JSON
}

// ChangesValues reports whether a reader with the new columns would get wrong values from files with the old ones.
func (c *Carry) ChangesValues(old, now *column.Schema) bool {
	for i, f := range now.Fields {
		var unchanged CarriedColumn
		if k := old.Index(f.Name); k >= 0 {
			if old.Fields[k].Name != f.Name || !old.Fields[k].Type.Equal(f.Type) {
				return true
			}
			unchanged.From = f.Name
		}
		if c.Columns[i] != unchanged {
			return true
		}
	}
	return false
}
