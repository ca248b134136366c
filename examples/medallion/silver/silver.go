// Package silver makes orders of the lines in bronze: cleaned, typed, and each once. The other lines go to
// quarantine with the reason, together with the rows that the table refuses.
package silver

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/examples/medallion"
	"github.com/weirstream/weir/stream"
)

var refused = stream.NewTag[stream.Rejected]("refused")

// A Parsed is an order with the line that it was made of.
type Parsed struct {
	Raw   medallion.Raw
	Order medallion.Order
}

func refuse(to stream.Sided, r medallion.Raw, why error) {
	refused.Emit(to, stream.Rejected{Source: "bronze/orders", Split: r.File, Offset: r.Line, Error: why.Error(), Value: []byte(r.Text)})
}

// parse reads a line such as "o-1; Berlin; 12.50; 2026-03-01T12:00:00Z".
func parse(line string) (o medallion.Order, err error) {
	fields := strings.Split(line, ";")
	for i := range fields {
		fields[i] = strings.TrimSpace(fields[i])
	}
	if len(fields) != 4 || fields[0] == "" || fields[1] == "" {
		return o, errors.New("it does not have an id, a shop, an amount and a time")
	}
	o.ID, o.Shop = fields[0], strings.ToLower(fields[1])
	if o.Amount, err = stream.ParseDecimal(fields[2]); err == nil {
		o.At, err = time.Parse(time.RFC3339, fields[3])
	}
	return o, err
}

// Seen lives for each id, until a week of the table's time has passed.
type Seen struct{ Line int64 }

// Receive implements stream.Actor. It is stream.First, but says where the repeats went.
func (s *Seen) Receive(ctx stream.Context[medallion.Order], p Parsed) {
	if s.Line != 0 {
		refuse(ctx, p.Raw, fmt.Errorf("it repeats line %d", s.Line))
		return
	}
	s.Line = p.Raw.Line
	ctx.SetTimer("forget", ctx.Time().Add(7*24*time.Hour))
	ctx.Emit(p.Order)
}

// OnTimer implements stream.Timed.
func (*Seen) OnTimer(ctx stream.Context[medallion.Order], _ string, _ time.Time) { ctx.Clear() }

// Build is the job.
func Build(g *stream.Graph) error {
	raw := stream.Read(g, "bronze", delta.Read[medallion.Raw]("bronze/orders", delta.MaxFiles(100)), stream.RecordTime[medallion.Raw](0))
	parsed := stream.Process(raw, "parse", func(out stream.Emitter[Parsed], r medallion.Raw) {
		if o, err := parse(r.Text); err != nil {
			refuse(out, r, err)
		} else {
			out.Emit(Parsed{r, o})
		}
	}, refused)
	orders := stream.Actors(stream.KeyBy(parsed, func(p Parsed) string { return p.Order.ID }), "once", func() *Seen { return new(Seen) }, refused)
	silver := stream.Write(orders, "silver", delta.Table("silver/orders"))
	rest := stream.Union(stream.Side(parsed, refused), stream.Side(orders, refused), silver.Rejects())
	stream.Write(rest, "quarantine", delta.Table("quarantine/orders"))
	return nil
}
