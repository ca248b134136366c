package kernel

import (
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A Port collects the rows of one output port of a running operator. The zero
// value is not usable: see NewPort.
type Port struct {
	port int
	rows spi.Batch // collected since the last Flush
	head *spi.Head // of rows
}

// NewPort returns an empty output port.
func NewPort(port int, t RowType) *Port {
	rows := t.New(0)
	return &Port{port, rows, rows.Head()}
}

// Rows returns the rows collected since the last Flush, for appending.
func (p *Port) Rows() spi.Batch { return p.rows }

func (p *Port) len() int { return len(p.head.Times) }

// mark sets the kind of change of the rows from first on.
func (p *Port) mark(first int, k dataflow.ChangeKind) {
	if k != dataflow.Insert {
		p.setChanges(first, k)
	}
}

func (p *Port) setChanges(first int, k dataflow.ChangeKind) {
	for i := first; i < p.len(); i++ {
		p.head.SetChange(i, k)
	}
}

// Room returns how many more rows the port takes, those it holds counted.
func (p *Port) Room(h spi.Host) int { return max(h.Room(p.port)-p.len(), 0) }

// limit returns the length up to which a main output may collect rows now. That is at most its current length if it,
// or a side output, has no room.
func (p *Port) limit(h spi.Host, sides *Sides) int {
	if p.len() >= outputRows {
		p.Flush(h)
		sides.Flush(h)
	}
	limit := min(h.Room(p.port), outputRows)
	if limit > p.len() {
		return sides.Room(h, limit-p.len()) + p.len()
	}
	return limit
}

// Flush sends what was collected.
func (p *Port) Flush(h spi.Host) {
	if p.len() > 0 {
		p.rows = h.Send(p.port, p.rows)
		p.head = p.rows.Head()
	}
}

// Sides are the side outputs of one running operator, found by their tag. The
// zero value has none.
type Sides struct {
	// At is the event time of rows emitted now, in microseconds; the runner sets it
	// before every user call.
	At int64
	// Change is what rows emitted now do to the row of their key.
	Change dataflow.ChangeKind
	// Watermark is the one that a late row is behind; a window sets it before it calls WindowSpec.TooLate.
	Watermark int64
	tags      []any
	ports     []*Port
	wait      func() // makes room for a row, where that can be done
}

// Add registers the port of a tag. Tags are compared by identity.
func (s *Sides) Add(tag any, p *Port) {
	s.tags = append(s.tags, tag)
	s.ports = append(s.ports, p)
}

// Room returns the least room of all side outputs, at most most.
func (s *Sides) Room(h spi.Host, most int) int {
	for _, p := range s.ports {
		most = min(most, p.Room(h))
	}
	return most
}

// Flush sends what was collected on every side output.
func (s *Sides) Flush(h spi.Host) {
	for _, p := range s.ports {
		p.Flush(h)
	}
}

// EmitSide appends a row to the side output of a tag. It panics, which fails the
// attempt, when the operator was not given the tag.
func EmitSide[T any](s *Sides, tag any, name string, v T) {
	p := s.portOf(tag, name)
	p.rows.(*Rows[T]).Add(v, s.At)
	p.mark(p.len()-1, s.Change)
}

// portOf returns the port of a tag, once there is room for a row.
func (s *Sides) portOf(tag any, name string) *Port {
	for i, t := range s.tags {
		if t == tag {
			if s.wait != nil {
				s.wait()
			}
			return s.ports[i]
		}
	}
	panic(fmt.Sprintf("stream: emit to side output %q, which the operator does not have: list the tag in the operator's call", name))
}
