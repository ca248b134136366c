package plan

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Match is MATCH_RECOGNIZE: it finds a pattern in the rows of each partition, which are ordered first by a time
// attribute. Its columns are those of the partition, and the measures.
//
// A row is the start of at most one match. docs/reference/streaming-sql/queries.md says which one that is.
type Match struct {
	Partition []string      `plan:"Partition"`
	Order     []SortKey     `plan:"Order"`
	Pattern   Pattern       `plan:"Pattern"`
	Within    time.Duration `plan:"Within"` // the last row of a match is less than this after its first; 0: no limit
	Define    []Definition  `plan:"Define"` // a variable without one takes any row
	Measures  []MatchValue  `plan:"Measures"`
	AllRows   bool          `plan:"AllRows"` // one result for each row of a match, in place of one for the match

	Skip   Skip     `plan:"Skip"`
	SkipTo []string `plan:"SkipTo"` // the variables of SkipToFirst and SkipToLast
}

// A Skip says where the next match may start.
type Skip uint8

// These numbers are stored, so they never change.
const (
	SkipToNextRow   Skip = 0 // after the first row of the match
	SkipPastLastRow Skip = 1 // after its last row
	SkipToFirst     Skip = 2 // at its first row of SkipTo
	SkipToLast      Skip = 3 // at its last row of SkipTo
)

func (s Skip) String() string { return s.Signature() }

// A Definition says which rows a variable takes: those for which both conditions hold. Either may be nil.
type Definition struct {
	Variable  string       `plan:"Variable"`
	Current   *expr.Expr   `plan:"Current"`   // over the columns of the row
	Condition *expr.Expr   `plan:"Condition"` // over Values
	Values    []MatchValue `plan:"Values"`
}

// The functions of a MatchValue that are not aggregates.
const (
	MatchFirst      = "*first"
	MatchLast       = "*last"
	MatchClassifier = "*classifier" // the variable of the last row
	MatchTime       = "*time"       // the time at which the match became certain
)

// A MatchValue is computed from the rows that a match has so far. The Argument and Filter of its call read the input.
type MatchValue struct {
	Call      `plan:"Call"`
	Variables []string `plan:"Variables"` // whose rows count; nil: all
	Offset    int      `plan:"Offset"`    // of MatchFirst and MatchLast: how many of those rows they pass over
	Back      int      `plan:"Back"`      // and how many rows of the partition they then go back
	Final     bool     `plan:"Final"`     // with AllRows: it sees the whole match
}

// String describes the value without its name.
func (v MatchValue) String() string { return v.Signature() }

func (d Definition) String() string { return d.Signature() }

func (o Match) String() string { return o.Signature() }

// Navigates reports whether the value is that of one row.
func (v MatchValue) Navigates() bool { return v.Function == MatchFirst || v.Function == MatchLast }

// Aggregate returns the function of a value that is an aggregate. No row leaves a match.
func (v MatchValue) Aggregate(in *Node) (*expr.Aggregate, error) {
	rows := *in
	rows.Mode = Append
	return v.Bind(&rows)
}

// Type returns the type of a value over the input.
func (o Match) Type(v MatchValue, in *Node) (*column.Type, error) {
	switch {
	case v.Navigates():
		return TypeOf(v.Argument, in.Schema)
	case v.Function == MatchClassifier:
		return column.Of(column.KindString), nil
	case v.Function == MatchTime:
		f, err := keyField(in, o.Order[0].Column)
		return f.Type, err
	}
	f, err := v.Aggregate(in)
	if err != nil {
		return nil, err
	}
	return f.Type, nil
}

// Schema returns the columns of some values.
func (o Match) Schema(values []MatchValue, in *Node) (*column.Schema, error) {
	s := new(column.Schema)
	for _, v := range values {
		t, err := o.Type(v, in)
		if err == nil {
			err = addField(s, column.Col(v.Name, t))
		}
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Lookback returns how many rows before the start of a match its values may read.
func (o Match) Lookback() (n int) {
	values := slices.Clone(o.Measures)
	for _, d := range o.Define {
		values = append(values, d.Values...)
	}
	for _, v := range values {
		if v.Variables == nil {
			n = max(n, v.Back)
		}
		for _, variable := range v.Variables {
			n = max(n, v.Back-o.Pattern.before(variable))
		}
	}
	return n
}

// CheckInput refuses an input on which the operator cannot run. A rewrite may still turn a logical plan into one that fits.
func (o Match) CheckInput(in *Node) error {
	switch {
	case in.Mode != Append:
		return errors.New("MATCH_RECOGNIZE cannot take rows that are updated or deleted: use it before any aggregation or outer join without windows")
	case timeOfOrder(in, o.Order) == NotTime:
		return errors.New("MATCH_RECOGNIZE must be ordered first by a time attribute, ascending: use a column with a WATERMARK, or one that is PROCTIME()")
	}
	return nil
}

func (Match) arity() int { return 1 }

func (o Match) derive(n *Node) error {
	in := n.Inputs[0]
	if len(o.Order) == 0 {
		return errors.New("MATCH_RECOGNIZE needs an order")
	}
	if err := errors.Join(checkOrdered(in, o.Partition, o.Order), o.Pattern.Check(o.Within > 0)); err != nil {
		return err
	}
	if err := o.CheckSkip(); err != nil {
		return err
	}
	for _, d := range o.Define {
		if err := o.checkDefinition(d, in); err != nil {
			return fmt.Errorf("the definition of %s: %w", d.Variable, err)
		}
	}
	measures, err := o.Schema(o.Measures, in)
	if err != nil {
		return err
	}
	n.Schema = new(column.Schema)
	for _, name := range o.Partition {
		f := in.Schema.Fields[in.Schema.Index(name)]
		err = errors.Join(err, addField(n.Schema, column.Col(f.Name, f.Type)))
	}
	for _, f := range measures.Fields {
		err = errors.Join(err, addField(n.Schema, f))
	}
	return err
}

func (o Match) checkDefinition(d Definition, in *Node) error {
	values, err := o.Schema(d.Values, in)
	if err == nil && d.Current != nil {
		err = checkCondition(d.Current, in.Schema)
	}
	if err == nil && d.Condition != nil {
		err = checkCondition(d.Condition, values)
	}
	return err
}

// CheckSkip refuses a target that is the first row of every match.
func (o Match) CheckSkip() error {
	first := o.Pattern.Elements()[0]
	if first.Kind == PatternRepeat && first.Min > 0 && o.Skip == SkipToFirst {
		first = first.Parts[0]
	}
	again := Pattern{Kind: PatternSequence, Parts: o.Pattern.Elements()[1:]}.Contains(func(p Pattern) bool { return slices.Contains(o.SkipTo, p.Variable) })
	if first.Kind == PatternRow && slices.Contains(o.SkipTo, first.Variable) && (o.Skip == SkipToFirst || !again) {
		return fmt.Errorf("AFTER MATCH SKIP %s %s leads to the first row of the match, which would be found again and again: use SKIP TO NEXT ROW", o.Skip, first.Variable)
	}
	return nil
}

func (o Match) times(in *Node) timeAttributes {
	all := timeAttributes{}
	for _, v := range o.Measures {
		if v.Function == MatchTime {
			all.set(v.Name, in.TimeAttribute(o.Order[0].Column).delayed(0))
		}
	}
	return all
}

func (o Match) state(n *Node) State {
	const keeps = "the rows from the start of each partial match on"
	switch {
	case o.Lookback() > 0:
		return n.untilRetracted(keeps+", and the last rows of each partition for PREV", never, o.Within == 0 || len(o.Partition) > 0)
	case o.Within > 0:
		return State{Keeps: keeps, Freed: fmt.Sprint("at the latest ", o.Within, " after that start")}
	}
	return State{Keeps: keeps, Freed: "when the partial match completes or fails", Expires: true, Unbounded: true}
}
