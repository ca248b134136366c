package plan

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// logical gives n the columns, key and mode that a plain join of its inputs has.
func (o Join) logical(n *Node) error {
	inputs := make([]*Node, 2)
	for i, in := range n.Inputs {
		inputs[i] = &Node{Name: in.Name, Schema: in.Schema, Key: in.Key}
	}
	plain, err := n.With(o, inputs...)
	if err == nil {
		n.Schema, n.Key = plain.Schema, plain.Key
	}
	return err
}

// Pads reports whether left rows, and whether right rows, are results if they have no match.
func (k JoinKind) Pads() (left, right bool) {
	return k == LeftJoin || k == FullJoin || k == AntiJoin, k == RightJoin || k == FullJoin
}

// hasAll reports whether each result has a left row, and whether each has a right row.
func (k JoinKind) hasAll() (left, right bool) {
	return k != RightJoin && k != FullJoin, k == InnerJoin || k == RightJoin
}

// WindowJoin is a join among whose keys are the ends of windows. The results of a window are emitted when it closes,
// or with Open as they change. Its rows are freed when it closes.
type WindowJoin struct {
	Join Join `plan:"Join"`
	End  int  `plan:"End"` // the position of the ends among the keys
	Open bool `plan:"Open"`

	Lateness time.Duration `plan:"Lateness"` // as that of a Window
}

func (o WindowJoin) String() string { return o.Signature() }

func (WindowJoin) arity() int { return 2 }

// Lag returns how long after its end a window closes on both sides.
func (o WindowJoin) Lag(left, right *Node) time.Duration {
	return max(left.TimeAttribute(o.Join.LeftKeys[o.End]).Lag, right.TimeAttribute(o.Join.RightKeys[o.End]).Lag)
}

func (o WindowJoin) derive(n *Node) error {
	if err := o.Join.logical(n); err != nil {
		return err
	}
	if o.End < 0 || o.End >= len(o.Join.LeftKeys) {
		return errors.New("a window join needs the end of a window among its keys")
	}
	for side, keys := range [][]string{o.Join.LeftKeys, o.Join.RightKeys} {
		var err error
		if n.Mode, err = o.window(keys[o.End]).mode(n.Inputs[side]); err != nil {
			return err
		}
	}
	return nil
}

func (o WindowJoin) times(n *Node) timeAttributes {
	all, lag := timeAttributes{}, o.Lag(n.Inputs[0], n.Inputs[1])
	left, right := o.Join.Kind.hasAll()
	for side, end := range []string{o.Join.LeftKeys[o.End], o.Join.RightKeys[o.End]} {
		in := n.Inputs[side]
		for name, t := range in.timesWith(end, lag-in.TimeAttribute(end).Lag) {
			t.windows, t.Open, t.Lateness = []*Node{n}, o.Open, o.Lateness
			if side == 0 && left || side == 1 && right {
				all[name] = t
			}
		}
	}
	return all
}

// IntervalJoin is a join of rows that are only added, whose condition bounds how long the rows of an input can find a
// match. They are freed then, and those without a match are emitted then if the kind asks for them.
type IntervalJoin struct {
	Join  Join    `plan:"Join"`
	Left  *Expiry `plan:"Left"` // if Left or Right is nil, the rows of that input are kept for ever
	Right *Expiry `plan:"Right"`
	// DropsLate drops the rows at or behind the watermark, which otherwise match those that are still kept.
	DropsLate bool `plan:"DropsLate"`
}

// An Expiry is a part of the condition of a join: a row matches only rows of the other input whose time attribute Time
// is at most its own Column plus Offset.
type Expiry struct {
	Time   string        `plan:"Time"`
	Column string        `plan:"Column"`
	Offset time.Duration `plan:"Offset"`
}

func (e *Expiry) String() string { return e.Signature() }

func (o IntervalJoin) String() string { return o.Signature() }

func (IntervalJoin) arity() int { return 2 }

func (o IntervalJoin) derive(n *Node) error {
	if err := o.Join.logical(n); err != nil {
		return err
	}
	if left, right := o.Join.Kind.Pads(); o.Left == nil && (left || o.Right == nil) || o.Right == nil && right {
		return fmt.Errorf("this %s join has no bound in time for rows without a match", o.Join.Kind)
	}
	for side, e := range []*Expiry{o.Left, o.Right} {
		own, other := n.Inputs[side], n.Inputs[1-side]
		err := needMode(own, "an interval join", Append)
		if e != nil && err == nil {
			_, err = timeField(own, e.Column)
		}
		if e != nil && err == nil && other.TimeOf(e.Time) == NotTime {
			err = fmt.Errorf("the join cannot free rows by %s, because no watermark bounds that column", e.Time)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// times: a row is a result when it arrives, or until it expires. So a column that both tells its time and when it
// expires is still bounded.
func (o IntervalJoin) times(n *Node) timeAttributes {
	all := timeAttributes{}
	left, right := o.Join.Kind.hasAll()
	for side, e := range []*Expiry{o.Left, o.Right} {
		if e == nil || side == 0 && !left || side == 1 && !right {
			continue
		}
		own, other := n.Inputs[side].TimeAttribute(e.Column), n.Inputs[1-side].TimeAttribute(e.Time)
		if own.Kind == other.Kind {
			all.set(e.Column, own.delayed(max(0, e.Offset+other.Lag-own.Lag)))
		}
	}
	return all
}

// TemporalJoin joins each left row with the version of the right row of its key that was valid at its event time, as
// FOR SYSTEM_TIME AS OF does. A version is valid from its own time on. The result comes when the watermark has passed
// the left row.
//
// The binder leaves RightTime empty and the condition in Join.Residual. Package optimize makes the right input a
// sequence of versions, and finds its keys.
type TemporalJoin struct {
	Join      Join   `plan:"Join"`
	LeftTime  string `plan:"LeftTime"`
	RightTime string `plan:"RightTime"`
}

func (o TemporalJoin) String() string { return o.Signature() }

func (TemporalJoin) arity() int { return 2 }

// Lag returns how long after its time a left row is joined.
func (o TemporalJoin) Lag(left, right *Node) time.Duration {
	return max(left.TimeAttribute(o.LeftTime).Lag, right.TimeAttribute(o.RightTime).Lag)
}

func (o TemporalJoin) derive(n *Node) error {
	if o.Join.Kind > LeftJoin {
		return errors.New("FOR SYSTEM_TIME AS OF needs an INNER or a LEFT JOIN")
	}
	err := o.Join.logical(n)
	n.Key = n.Inputs[0].Key
	if o.RightTime == "" { // the left rows may yet become final, as those of windows do
		return err
	}
	if n.Inputs[0].TimeOf(o.LeftTime) != EventTimeKind || n.Inputs[1].TimeOf(o.RightTime) != EventTimeKind {
		return errors.New("a temporal join needs a watermark on both sides")
	}
	return cmp.Or(err, needMode(n.Inputs[0], "a temporal join", Append), needMode(n.Inputs[1], "a temporal join", Upsert))
}

// Versions reads its input as the history of a table: each row is the next version of its key, or deletes it.
type Versions struct {
	Key []string `plan:"Key"`
}

func (o Versions) String() string { return "Versions by " + list(o.Key) }
func (Versions) arity() int       { return 1 }

func (o Versions) derive(n *Node) error {
	n.Schema, n.Key, n.Mode = n.Inputs[0].Schema, o.Key, Upsert
	_, err := n.Indexes(o.Key)
	return err
}

// LookupJoin joins each left row, when it arrives, with the rows of a table. Later changes of the table do not change
// the result. The right input is a LookupTable, or else a stream that must end, and left rows wait until it has.
type LookupJoin struct {
	Join Join `plan:"Join"`
}

func (o LookupJoin) String() string { return o.Signature() }
func (LookupJoin) arity() int       { return 2 }

func (o LookupJoin) derive(n *Node) error {
	table, _ := AskedTable(n.Inputs[1])
	filters := table.Table != "" && (o.Join.Kind == SemiJoin || o.Join.Kind == AntiJoin)
	if o.Join.Kind > LeftJoin && !filters {
		return errors.New("FOR SYSTEM_TIME AS OF needs an INNER or a LEFT JOIN")
	}
	// The optimizer checks the left rows, which may yet become final, as those of windows do.
	return cmp.Or(o.Join.logical(n), needMode(n.Inputs[1], "a lookup join", Append, Retract))
}
