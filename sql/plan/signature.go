package plan

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
)

// Signed is an operator, or a part of one, that has a signature: the text that stands for it in the guards of state, in
// fingerprints and in the names of computed columns.
//
// Signatures are a stored format (docs/internals/format/sql-job.md). If one changes, running jobs cannot restore their state.
// A String method may return the signature, but a signature never calls String, so EXPLAIN can be reworded there.
type Signed interface {
	Signature() string
}

func signatures[T Signed](all []T) string {
	texts := make([]string, len(all))
	for i, x := range all {
		texts[i] = x.Signature()
	}
	return nameList(texts)
}

func nameList(names []string) string { return strings.Join(names, ", ") }

// Signature implements Signed.
func (m Mode) Signature() string { return [...]string{"append", "upsert", "retract"}[m] }

// Signature implements Signed.
func (v Violation) Signature() string { return [...]string{"keep", "drop", "fail", "reject"}[v] }

// Signature implements Signed.
func (k JoinKind) Signature() string {
	if k > AntiJoin {
		return fmt.Sprint("kind ", uint8(k))
	}
	return [...]string{"inner", "left", "right", "full", "semi", "anti"}[k]
}

// Signature implements Signed.
func (s Skip) Signature() string {
	return [...]string{"TO NEXT ROW", "PAST LAST ROW", "TO FIRST", "TO LAST"}[s]
}

// Signature implements Signed. It leaves out the name of the call.
func (c Call) Signature() string {
	argument, filter := "*", ""
	if c.Argument != nil {
		argument = c.Argument.Text
	}
	if c.Distinct {
		argument = "DISTINCT " + argument
	}
	if c.Filter != nil {
		filter = fmt.Sprintf(" FILTER (WHERE %s)", c.Filter.Text)
	}
	return fmt.Sprintf("%s(%s)%s", c.Function, argument, filter)
}

// Signature implements Signed.
func (k SortKey) Signature() string {
	text := k.Column
	if k.Descending {
		text += " DESC"
	}
	if k.NullsLast {
		return text + " NULLS LAST"
	}
	return text + " NULLS FIRST"
}

// Signature implements Signed.
func (w *Window) Signature() string {
	text := fmt.Sprintf("in windows of %v", w.Size)
	switch {
	case w.Assigned:
		text = "in windows that end"
	case w.Gap != 0:
		text = fmt.Sprintf("in sessions with a gap of %v", w.Gap)
	case w.Step != 0:
		text = fmt.Sprintf("in windows that grow by %v up to %v", w.Step, w.Size)
	case !w.Tumbles():
		text += fmt.Sprintf(" every %v", w.Slide)
	}
	if w.Offset != 0 {
		text += fmt.Sprintf(", offset by %v,", w.Offset)
	}
	if w.Zone != "" {
		text += " in the time zone " + w.Zone
	}
	if w.Time != "" {
		text += " by " + w.Time
	}
	if w.Open {
		text += ", also open ones"
	}
	if w.Lateness != 0 {
		text += fmt.Sprint(", allowed lateness ", w.Lateness)
	}
	return text
}

// Signature implements Signed.
func (o Windows) Signature() string {
	text := fmt.Sprintf("Windows %s, %s %s", o.Window.Start, o.Window.End, o.Window.Signature())
	if len(o.Partition) > 0 {
		text += ", for each " + nameList(o.Partition)
	}
	return text
}

// Signature implements Signed.
func (o TopN) Signature() string {
	function := "row_number"
	if o.Rank {
		function = "rank"
	}
	text := fmt.Sprintf("TopN %s <= %d, order by %s", function, o.N, signatures(o.Order))
	if len(o.Partition) > 0 {
		text += ", for each " + nameList(o.Partition)
	}
	if o.Window != nil {
		text += " " + o.Window.Signature()
	}
	return text + o.Ties.suffix()
}

func (t Ties) suffix() string {
	return [...]string{"", ", ties by first arrival", ", ties by last arrival"}[t]
}

// Signature implements Signed.
func (o FirstRow) Signature() string {
	text := fmt.Sprintf("FirstRow, order by %s, for each (%s)", signatures(o.Order), nameList(o.Partition))
	return text + o.Ties.suffix()
}

// Signature implements Signed.
func (o Join) Signature() string {
	text := fmt.Sprintf("Join %s on (%s) = (%s)", o.Kind.Signature(), nameList(o.LeftKeys), nameList(o.RightKeys))
	for i, match := range o.NullsMatch {
		if match {
			text += ", nulls match in " + o.LeftKeys[i]
		}
	}
	if o.Residual != nil {
		text += " and " + o.Residual.Text
	}
	return text + o.UniqueSignature()
}

// UniqueSignature returns the end of the signature, which is empty without a unique input.
func (o Join) UniqueSignature() string {
	return map[JoinInput]string{LeftInput: ", unique on the left", RightInput: ", unique on the right"}[o.Unique]
}

// Signature implements Signed.
func (o WindowJoin) Signature() string {
	w := o.window(o.Join.LeftKeys[o.End])
	return "Window" + o.Join.Signature() + ", " + w.Signature()
}

// Signature implements Signed.
func (o IntervalJoin) Signature() string {
	text := "Interval" + o.Join.Signature()
	for _, e := range []*Expiry{o.Left, o.Right} {
		if e != nil {
			text += " and " + e.Signature()
		}
	}
	return text
}

// Signature implements Signed.
func (e *Expiry) Signature() string {
	switch {
	case e.Offset < 0:
		return fmt.Sprintf("%s <= %s - %v", e.Time, e.Column, -e.Offset)
	case e.Offset > 0:
		return fmt.Sprintf("%s <= %s + %v", e.Time, e.Column, e.Offset)
	}
	return fmt.Sprintf("%s <= %s", e.Time, e.Column)
}

// Signature implements Signed.
func (o TemporalJoin) Signature() string {
	return fmt.Sprintf("Temporal%s, versions by %s as of %s", o.Join.Signature(), o.RightTime, o.LeftTime)
}

// Signature implements Signed.
func (o LookupJoin) Signature() string { return "Lookup" + o.Join.Signature() }

// Signature implements Signed.
func (o Over) Signature() string {
	return fmt.Sprintf("Over %s, partition by (%s), order by (%s)",
		signatures(o.Calls), nameList(o.Partition), signatures(o.Order))
}

// Signature implements Signed.
func (c OverCall) Signature() string {
	text := c.Call.Signature()
	if c.Numbers() {
		text = c.Function + "()"
	}
	if c.N != 0 {
		text += fmt.Sprint(" n=", c.N)
	}
	if c.Default != nil {
		text += " else " + c.Default.Text
	}
	if c.IgnoreNulls {
		text += " IGNORE NULLS"
	}
	if c.Numbers() || c.shifts() {
		return text
	}
	return text + " " + c.Frame.Signature()
}

// Signature implements Signed.
func (f Frame) Signature() string {
	text := f.Start.Signature() + " to " + f.End.Signature()
	if f.Exclude != "" {
		text += " EXCLUDE " + f.Exclude
	}
	if f.Rows {
		return "ROWS " + text
	}
	return "RANGE " + text
}

// Signature implements Signed.
func (b Bound) Signature() string {
	direction := " PRECEDING"
	if b.Following {
		direction = " FOLLOWING"
	}
	switch {
	case b.Unbounded:
		return "UNBOUNDED" + direction
	case b.Offset == nil:
		return "CURRENT ROW"
	}
	return b.Offset.Text + direction
}

// Signature implements Signed.
func (o Match) Signature() string {
	text := fmt.Sprintf("Match (%s)", o.Pattern.Signature())
	if o.Within > 0 {
		text += fmt.Sprint(" within ", o.Within)
	}
	text += fmt.Sprintf(", partition by (%s), order by (%s), define (%s), measures (%s), skip %s",
		nameList(o.Partition), signatures(o.Order), signatures(o.Define), signatures(o.Measures),
		strings.TrimSpace(o.Skip.Signature()+" "+strings.Join(o.SkipTo, "|")))
	if o.AllRows {
		text += ", all rows"
	}
	return text
}

// Signature implements Signed.
func (v MatchValue) Signature() string {
	text := strings.TrimPrefix(v.Call.Signature(), "*")
	if v.Variables != nil {
		text += " of " + strings.Join(v.Variables, "|")
	}
	if v.Offset+v.Back > 0 {
		text += fmt.Sprintf(" offset %d back %d", v.Offset, v.Back)
	}
	if v.Final {
		text += " final"
	}
	return text
}

// Signature implements Signed.
func (d Definition) Signature() string {
	var conditions []*expr.Expr
	for _, e := range []*expr.Expr{d.Current, d.Condition} {
		if e != nil {
			conditions = append(conditions, e)
		}
	}
	if conditions == nil {
		return d.Variable + " AS <nil>"
	}
	return d.Variable + " AS " + Chain("and", conditions...).Text
}

// Signature implements Signed.
func (p Pattern) Signature() string {
	var parts []string
	for _, part := range p.Parts {
		text := part.Signature()
		if len(part.Parts) > 1 || part.Kind == PatternRepeat && p.Kind == PatternRepeat {
			text = "(" + text + ")"
		}
		parts = append(parts, text)
	}
	switch p.Kind {
	case PatternRow:
		return p.Variable
	case PatternAbsent:
		return "[^" + p.Variable + "]"
	case PatternChoice:
		return strings.Join(parts, " | ")
	case PatternRepeat:
		return parts[0] + p.quantifier()
	}
	return strings.Join(parts, " ")
}

func (p Pattern) quantifier() string {
	text, short := map[[2]int]string{{0, 1}: "?", {0, -1}: "*", {1, -1}: "+"}[[2]int{p.Min, p.Max}]
	switch {
	case short:
	case p.Max < 0:
		text = fmt.Sprintf("{%d,}", p.Min)
	default:
		text = fmt.Sprintf("{%d,%d}", p.Min, p.Max)
	}
	if p.Reluctant {
		text += "?"
	}
	return text
}
