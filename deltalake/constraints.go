package deltalake

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
)

// constraint is a condition that every row must fulfil.
type constraint struct {
	name string
	expr *Expr // bound to the table's schema
}

// ruleText is a rule as the metadata says it.
type ruleText struct {
	name, text string
	generated  string // the column that the rule compares with its generation expression, if any
}

func (s *FileSpec) bindRule(r ruleText) (*Expr, error) {
	if r.generated == "" {
		return dialect.Rule(r.text, s.schema, nil)
	}
	at := s.schema.Index(r.generated)
	value, err := s.generation(at)
	if err != nil {
		return nil, err
	}
	return dialect.Generated(s.schema.Fields[at], value).Bind(s.schema)
}

// constraints parses the rules of a table.
func (s *FileSpec) constraints() ([]constraint, error) {
	texts, err := s.ruleTexts()
	if err != nil {
		return nil, err
	}
	var out []constraint
	for _, r := range texts {
		e, err := s.bindRule(r)
		if err != nil {
			return nil, fmt.Errorf("deltalake: the table cannot be written: %s: %w", r.name, err)
		}
		e.Text = r.text
		out = append(out, constraint{r.name, e})
	}
	return out, nil
}

// ruleTexts collects the CHECK constraints, column invariants and generation
// expressions of a table.
func (s *FileSpec) ruleTexts() ([]ruleText, error) {
	var out []ruleText
	for _, k := range slices.Sorted(maps.Keys(s.meta.Configuration)) {
		if name, ok := strings.CutPrefix(k, "delta.constraints."); ok {
			out = append(out, ruleText{name: "constraint " + name, text: s.meta.Configuration[k]})
		}
	}
	for i := range s.schema.Fields {
		f := &s.schema.Fields[i]
		if raw, ok := f.Metadata["delta.generationExpression"]; ok {
			var text string
			if err := json.Unmarshal(raw, &text); err != nil {
				return nil, fmt.Errorf("deltalake: generation expression of column %q: %w", f.Name, err)
			}
			text = "`" + strings.ReplaceAll(f.Name, "`", "``") + "` <=> (" + text + ")"
			out = append(out, ruleText{name: "generated column " + f.Name, text: text, generated: f.Name})
		}
		if raw, ok := f.Metadata[textLimit]; ok { // of Spark's; arrays and structs have theirs within
			if n := limitPattern.FindStringSubmatch(strings.Trim(string(raw), `"`)); n != nil && f.Type.Kind == column.KindString {
				name := strings.ReplaceAll(f.Name, "`", "``")
				out = append(out, ruleText{name: "type " + n[0] + " of column " + f.Name, text: "`" + name + "` is null or length(`" + name + "`) <= " + n[2]})
			}
		}
		if raw, ok := f.Metadata["delta.invariants"]; ok {
			var text string
			var inv struct {
				Expression struct {
					Expression string `json:"expression"`
				} `json:"expression"`
			}
			if err := json.Unmarshal(raw, &text); err != nil {
				return nil, fmt.Errorf("deltalake: invariant of column %q: %w", f.Name, err)
			}
			if err := json.Unmarshal([]byte(text), &inv); err != nil {
				return nil, fmt.Errorf("deltalake: invariant of column %q: %w", f.Name, err)
			}
			out = append(out, ruleText{name: "invariant of column " + f.Name, text: inv.Expression.Expression})
		}
	}
	return out, nil
}

// Rules identifies the rules that rows of the spec follow: CHECK constraints, column
// invariants, generated and identity columns, and defaults. It is "" without any, and
// equal for equal rules.
func (s *FileSpec) Rules() string {
	texts, err := s.ruleTexts()
	if err != nil {
		return "damaged"
	}
	for _, f := range s.schema.Fields {
		for _, key := range []string{"CURRENT_DEFAULT", identityStart, identityStep, identityExplicit} {
			if raw, ok := f.Metadata[key]; ok {
				texts = append(texts, ruleText{name: key + " of " + f.Name, text: string(raw)})
			}
		}
	}
	if len(texts) == 0 {
		return ""
	}
	h := sha256.New()
	for _, r := range texts {
		fmt.Fprintf(h, "%q %q\n", r.name, r.text)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// rulesFit tells which rule of t the rows written for s were not checked against,
// or would have been given other values by.
func (s *FileSpec) rulesFit(t *FileSpec) error {
	have, err := s.ruleTexts()
	if err != nil {
		return err
	}
	want, err := t.ruleTexts()
	if err != nil {
		return err
	}
	for _, r := range want {
		if !slices.Contains(have, r) {
			return fmt.Errorf("added %s (%s)", r.name, r.text)
		}
	}
	before, err := identitiesOf(s.schema)
	if err != nil {
		return err
	}
	now, err := identitiesOf(t.schema)
	if err != nil {
		return err
	}
	for _, c := range now {
		if !slices.ContainsFunc(before, func(b identity) bool { return b.sequence() == c.sequence() }) {
			return fmt.Errorf("gave identity column %q another sequence", c.name)
		}
	}
	for i := range t.schema.Fields {
		f := &t.schema.Fields[i]
		text, ok := f.Metadata["CURRENT_DEFAULT"]
		if !ok {
			continue
		}
		j := s.schema.Index(f.Name)
		if j < 0 || !bytes.Equal(s.schema.Fields[j].Metadata["CURRENT_DEFAULT"], text) {
			return fmt.Errorf("gave column %q the default %s", f.Name, text)
		}
	}
	return nil
}

// ConstraintError says that a row breaks a rule of the table.
type ConstraintError struct {
	Name string // of the constraint
	Rule string // its condition
	Row  string // the row's values that the condition reads
}

// Error implements error.
func (e *ConstraintError) Error() string {
	return fmt.Sprintf("deltalake: %s (%s) is violated by a row with %s", e.Name, e.Rule, e.Row)
}

// checkConstraints evaluates all rules on a batch with the table's columns.
func checkConstraints(rules []constraint, b *Batch) error {
	for _, c := range rules {
		t, err := c.expr.Truths(b)
		if err != nil {
			return fmt.Errorf("deltalake: %s: %w", c.name, err)
		}
		for i, x := range t {
			if x == expr.True {
				continue
			}
			cols := map[string]bool{}
			c.expr.Columns(cols)
			var parts []string
			for j, f := range b.Schema.Fields {
				if cols[strings.ToLower(f.Name)] && f.Type.Primitive() {
					parts = append(parts, f.Name+" = "+column.ScalarAt(b.Columns[j], i).Text())
				}
			}
			sort.Strings(parts)
			return &ConstraintError{c.name, c.expr.Text, strings.Join(parts, ", ")}
		}
	}
	return nil
}

// check tests the rows that an operation inserts or updates. Rows that it only copies are not tested, so that a stored
// row that breaks a rule blocks neither other changes nor its own repair.
func (rw *rewriter) check(b *Batch) (err error) {
	if rw.rules == nil {
		rw.rules, err = rw.s.spec.constraints()
	}
	if err != nil {
		return err
	}
	stored := &Batch{Schema: b.Schema, Len: b.Len, Columns: slices.Clone(b.Columns)}
	rw.s.spec.emptyPartitions(stored)
	return checkConstraints(rw.rules, stored)
}

// withPartition completes a batch of data columns to one of all columns.
func (w *FileWriter) withPartition(b *Batch) (*Batch, error) {
	if len(w.spec.partition) == 0 {
		return &Batch{Schema: w.spec.schema, Len: b.Len, Columns: b.Columns}, nil
	}
	out := &Batch{Schema: w.spec.schema, Len: b.Len}
	next := 0
	for i := range w.spec.schema.Fields {
		f := &w.spec.schema.Fields[i]
		if !column.ContainsFold(w.spec.meta.PartitionColumns, f.Name) {
			out.Columns = append(out.Columns, b.Columns[next])
			next++
			continue
		}
		name, _ := f.Physical(w.spec.mapped)
		one := NewVector(f.Type)
		if err := ParsePartitionValue(one, w.values[name]); err != nil {
			return nil, err
		}
		out.Columns = append(out.Columns, repeatValue(one, b.Len))
	}
	return out, nil
}

// limitPattern matches the values of the metadata key textLimit.
var limitPattern = regexp.MustCompile(`^(var)?char\((\d{1,9})\)$`)
