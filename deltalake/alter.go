package deltalake

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/internal/plainjson"
	"github.com/weirstream/weir/internal/syntax"
)

// SetProperties sets table properties, and removes those whose value is nil. The
// protocol is raised where a property needs a feature; one that this package
// cannot keep is refused by name.
func (t *Table) SetProperties(ctx context.Context, props map[string]*string) (*Snapshot, error) {
	for k, v := range props {
		if strings.HasPrefix(k, "delta.constraints.") {
			return nil, fmt.Errorf("deltalake: %s is a constraint; use AddConstraint or DropConstraint", k)
		}
		if err := keptProperty(k); err != nil {
			return nil, err
		}
		if err := checkProperty(k, v); err != nil {
			return nil, err
		}
	}
	params := map[string]string{"properties": plainjson.Text(props)}
	return t.changeMetadata(ctx, "SET TBLPROPERTIES", params, func(m *Metadata) (*Metadata, error) {
		c := m.clone()
		for k, v := range props {
			if v == nil {
				delete(c.Configuration, k)
			} else {
				c.Configuration[k] = *v
			}
		}
		before, after := mappingMode(m), mappingMode(c)
		switch {
		case before == after:
		case before == "none" && after == "name":
			if err := mapExisting(c); err != nil {
				return nil, err
			}
		default:
			return nil, fmt.Errorf("deltalake: column mapping cannot change from %s to %s; only from none to name", before, after)
		}
		if maps.Equal(c.Configuration, m.Configuration) {
			return m, nil
		}
		return c, nil
	})
}

// setSchema replaces the schema; maxID is noted when it is above 0.
func (m *Metadata) setSchema(s *Schema, maxID int32) error {
	text, err := s.MarshalJSON()
	if err != nil {
		return err
	}
	m.SchemaString = string(text)
	if maxID > 0 {
		m.Configuration[lastIDProperty] = strconv.Itoa(int(maxID))
	}
	return nil
}

// AddConstraint adds a CHECK constraint after proving that every row fulfils it.
func (t *Table) AddConstraint(ctx context.Context, name, condition string) (*Snapshot, error) {
	if _, err := dialect.ParseRule(condition); err != nil {
		return nil, err
	}
	if name == "" || strings.ContainsAny(name, " .`") {
		return nil, fmt.Errorf("deltalake: %q is no name for a constraint", name)
	}
	key := "delta.constraints." + strings.ToLower(name)
	return t.recommit(ctx, math.MaxInt, func(s *Snapshot) (*Commit, error) {
		if _, ok := s.metadata.Configuration[key]; ok {
			return nil, fmt.Errorf("deltalake: constraint %q exists already", name)
		}
		bound, err := dialect.Rule(condition, s.spec.schema, nil)
		if err != nil {
			return nil, err
		}
		for b, err := range s.Scan(ctx, ScanOptions{}) {
			if err == nil {
				err = checkConstraints([]constraint{{"new constraint " + name, bound}}, b)
			}
			if err != nil {
				return nil, err
			}
		}
		m := s.metadata.clone()
		m.Configuration[key] = condition
		protocol, err := s.raised(s.spec.schema, m.Configuration)
		return &Commit{Operation: "ADD CONSTRAINT", Parameters: map[string]string{"name": name, "expr": condition}, Metadata: m, Protocol: protocol, ReadAll: true}, err
	})
}

// DropConstraint removes a CHECK constraint.
func (t *Table) DropConstraint(ctx context.Context, name string) (*Snapshot, error) {
	key := "delta.constraints." + strings.ToLower(name)
	return t.changeMetadata(ctx, "DROP CONSTRAINT", map[string]string{"name": name}, func(m *Metadata) (*Metadata, error) {
		c := m.clone()
		for k := range c.Configuration {
			if strings.EqualFold(k, key) {
				delete(c.Configuration, k)
				return c, nil
			}
		}
		return nil, fmt.Errorf("deltalake: there is no constraint %q", name)
	})
}

// usesColumn names what in the table depends on a column; "" when nothing does.
func usesColumn(m *Metadata, s *Schema, name string) string {
	reads := func(text string) bool {
		x, err := syntax.ParseExpr(text, syntax.Spark)
		found := err != nil
		syntax.Walk(x, func(n syntax.Node) bool {
			c, ok := n.(*syntax.Column)
			found = found || ok && strings.EqualFold(c.Name[0].Name, name)
			return !found
		})
		return found
	}
	for k, v := range m.Configuration {
		if c, ok := strings.CutPrefix(k, "delta.constraints."); ok && reads(v) {
			return "constraint " + c
		}
	}
	for _, f := range s.Fields {
		var text string
		if raw, ok := f.Metadata["delta.generationExpression"]; ok && json.Unmarshal(raw, &text) == nil && !strings.EqualFold(f.Name, name) && reads(text) {
			return "generated column " + f.Name
		}
	}
	if column.ContainsFold(m.PartitionColumns, name) {
		return "the partitioning"
	}
	return ""
}

// RenameColumn gives a top-level column another name. The table needs column
// mapping; data files are not touched.
func (t *Table) RenameColumn(ctx context.Context, from, to string) (*Snapshot, error) {
	return t.changeMetadata(ctx, "RENAME COLUMN", map[string]string{"oldColumnPath": from, "newColumnPath": to}, func(m *Metadata) (*Metadata, error) {
		s, i, err := mappedColumn(m, from, "renamed")
		if err != nil {
			return nil, err
		}
		if to == "" || s.Index(to) >= 0 && !strings.EqualFold(from, to) {
			return nil, fmt.Errorf("deltalake: column %q exists already", to)
		}
		c := m.clone()
		for k, p := range c.PartitionColumns {
			if strings.EqualFold(p, from) {
				c.PartitionColumns[k] = to
			}
		}
		if use := usesColumn(m, s, from); use != "" && use != "the partitioning" {
			return nil, fmt.Errorf("deltalake: column %q cannot be renamed: %s uses it", from, use)
		}
		if s.Fields[i].Metadata["delta.invariants"] != nil {
			return nil, fmt.Errorf("deltalake: column %q cannot be renamed: its invariant uses it", from)
		}
		s.Fields[i].Name = to
		return c, c.setSchema(s, 0)
	})
}

// DropColumn is DropColumns for one.
func (t *Table) DropColumn(ctx context.Context, name string) (*Snapshot, error) {
	return t.DropColumns(ctx, name)
}

// DropColumns removes top-level columns. The table needs column mapping; their values stay
// in old files until they are rewritten.
func (t *Table) DropColumns(ctx context.Context, names ...string) (*Snapshot, error) {
	return t.DropFields(ctx, slices.Collect(slices.Chunk(names, 1))...)
}

func (t *Table) withoutColumn(m *Metadata, name string) (*Metadata, error) {
	s, i, err := mappedColumn(m, name, "dropped")
	if err != nil {
		return nil, err
	}
	// A change of the clustering columns meanwhile is a conflict of this commit.
	for _, c := range t.Latest().spec.clustered {
		if top, _, _ := strings.Cut(c, "."); strings.EqualFold(c, name) || strings.EqualFold(top, name) {
			return nil, fmt.Errorf("deltalake: column %q cannot be dropped: the table is clustered by it", name)
		}
	}
	if use := usesColumn(m, s, name); use != "" {
		return nil, fmt.Errorf("deltalake: column %q cannot be dropped: %s uses it", name, use)
	}
	if len(s.Fields)-len(m.PartitionColumns) == 1 {
		return nil, fmt.Errorf("deltalake: column %q cannot be dropped: it is the last one", name)
	}
	s.Fields = append(s.Fields[:i:i], s.Fields[i+1:]...)
	c := m.clone()
	return c, c.setSchema(s, 0)
}

func mappedColumn(m *Metadata, name, what string) (*Schema, int, error) {
	if mappingMode(m) == "none" {
		return nil, 0, fmt.Errorf("deltalake: columns can be %s only with column mapping; set delta.columnMapping.mode to name first", what)
	}
	s, err := m.parseSchema()
	if err != nil {
		return nil, 0, err
	}
	i := s.Index(name)
	if i < 0 {
		return nil, 0, fmt.Errorf("deltalake: column %q is not in the table", name)
	}
	return s, i, nil
}
