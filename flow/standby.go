package flow

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A standby is the driver of a sink with others behind it, each of which takes rows while those before it refuse
// them. Rows wait in the lake until their checkpoint is complete (staged.go). Then one committer gives those of the
// epoch to the first that takes them, and writes down which before anything becomes visible (choose.go).
type standby struct {
	sinks    []stream.Sink // two or more, the best first
	names    []string      // for people
	patience retry         // with each but the last, before the next takes over
	alone    bool          // there are two, and the second gets only what the first can never write; its Kind may be ""
	// turned makes of rows that others refused, for a reason each or for the same, what the last gets; nil: the same.
	turned func(rows []Row, whys []error) []Row
	most   int64 // bytes of rows that may wait, about
}

// mostWaiting is how many bytes of rows may wait until a sink has them.
const mostWaiting = 1 << 30

// StandbyKind begins the kind of a sink with another one behind it; its name follows.
const StandbyKind = "standby."

// ordinal names a sink, from 0 on, in options and operators: what is kept is found by it.
func ordinal(k int) string {
	if k < 3 {
		return [...]string{"first", "second", "third"}[k]
	}
	return strconv.Itoa(k+1) + "th"
}

// declared is the sink that has the driver. Its options are those of all, for subtasks get secrets there.
func (s *standby) declared(name string) stream.Sink {
	all := map[string]string{}
	var errs []error
	for k, to := range s.sinks {
		for option, value := range to.Options {
			all[ordinal(k)+"."+option] = value
		}
		errs = append(errs, to.Err)
	}
	return stream.Sink{Kind: StandbyKind + name, Options: all, Driver: s, Err: errors.Join(errs...)}
}

// connector is the declaration of one sink within that of all.
func (s *standby) connector(k int, c dataflow.Connector) dataflow.Connector {
	own := map[string]string{}
	for option, value := range c.Options {
		if name, ok := strings.CutPrefix(option, ordinal(k)+"."); ok {
			own[name] = value
		}
	}
	return dataflow.Connector{Kind: s.sinks[k].Kind, Options: own, Format: s.sinks[k].Format}
}

// Check asks all.
func (s *standby) Check(c dataflow.Connector, settings map[string]string) error {
	var errs []error
	for k := range s.sinks {
		if s.sinks[k].Kind == "" {
			continue
		}
		errs = append(errs, builtin.Sinks()[s.sinks[k].Kind].Check(s.connector(k, c), settings))
	}
	return errors.Join(errs...)
}

// takeTimeout is how long a sink may need for the rows of a checkpoint before it counts as one that refuses them.
const takeTimeout = 15 * time.Second

// A side is one of the sinks, as the committer uses it.
type side struct {
	name      string // for people
	last      bool   // nothing is behind it
	driver    spi.SinkDriver
	env       spi.Env
	writer    spi.Writer    // nil: it is to be opened
	committer spi.Committer // likewise
	state     []byte        // of the last writer
	wake      chan struct{}
	within    time.Duration  // it counts as one that refuses rows when it did not take those of a checkpoint
	refused   []spi.Rejected // by the writer, since the last look; it is called by Write alone

	// Of a Delta sink: the object that identifies its table, and its content. See bound.go.
	tableObject string
	table       []byte

	// While it refuses rows, which the last never does: that is a fault of the commit.
	why   error
	tries int
	next  time.Duration // when it is asked again
}

func (s *standby) side(k int, env spi.Env) (*side, error) {
	x := &side{name: s.names[k], last: k == len(s.sinks)-1, driver: builtin.Sinks()[s.sinks[k].Kind], env: env, wake: make(chan struct{}, 1), within: takeTimeout}
	if s.sinks[k].Kind == "" {
		return x, nil // it gets nothing
	}
	x.env.Connector, x.env.Hooks, x.env.Index, x.env.Parallelism = s.connector(k, env.Connector), s.sinks[k].Hooks, 0, 1
	x.env.Connector.Options = maps.Clone(x.env.Connector.Options)
	x.env.Connector.Options[spi.BadRecordsOption] = string(spi.BadRoute)
	if k > 0 {
		x.env.Operator += dataflow.OperatorID("." + ordinal(k)) // it may write to the same table
	}
	if x.last {
		x.env.Connector.Options[spi.BadRecordsOption] = string(spi.BadFail)
	}
	x.env.DeadLetter = func(r spi.Rejected, _ int64) { x.refused = append(x.refused, r) }
	x.env.Wake = func() {
		select {
		case x.wake <- struct{}{}:
		default:
		}
	}
	if x.env.Connector.Format == "" {
		return x, nil
	}
	var err error
	x.env.Value, err = builtin.ValueCodec(dataflow.Operator{Kind: dataflow.KindSink, Connector: &x.env.Connector}, env.Elem)
	return x, err
}

// open opens what is not open yet. Everything that the sink prepared before must be committed.
func (x *side) open(ctx context.Context) (err error) {
	if x.writer != nil {
		return nil
	}
	state := map[int][]byte{}
	if x.state != nil {
		state[0] = x.state
	}
	w, err := x.driver.OpenWriter(ctx, x.env, state)
	if err != nil {
		return err
	}
	if err = w.Start(ctx); err != nil {
		return errors.Join(err, w.Close())
	}
	x.writer = w
	return nil
}

// take writes rows and makes them durable, but not visible. refused tells that the sink can never write some of
// them; then nothing is prepared.
func (x *side) take(ctx context.Context, epoch dataflow.Epoch, all iter.Seq2[*rowBatch, error]) (p spi.Prepared, refused bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, x.within)
	defer cancel()
	defer func() {
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("it takes none within %v: %w", x.within, err)
		}
		if (err != nil || refused) && x.writer != nil {
			err = errors.Join(err, x.writer.Close())
			x.writer = nil
		}
	}()
	if err := x.open(ctx); err != nil {
		return p, false, err
	}
	x.refused = nil
	for rows, err := range all {
		if err == nil {
			err = x.write(ctx, rows)
		}
		if err != nil || len(x.refused) > 0 {
			return p, err == nil, err
		}
	}
	type answer struct {
		p   spi.Prepared
		err error
	}
	done := make(chan answer, 1)
	x.writer.Prepare(epoch, false, func(p spi.Prepared, err error) { done <- answer{p, err} })
	select {
	case a := <-done:
		x.state = a.p.Writer
		return a.p, false, a.err
	case <-ctx.Done():
		return p, false, ctx.Err()
	}
}

// never finds the rows that the sink can never write, and why, by trying each. Nothing is prepared.
func (x *side) never(ctx context.Context, rows *rowBatch) (at []int, whys []error, err error) {
	ctx, cancel := context.WithTimeout(ctx, x.within)
	defer cancel()
	if err := x.open(ctx); err != nil {
		return nil, nil, err
	}
	for i := range rows.rows {
		x.refused = nil
		if err = x.write(ctx, rows.some([]int{i})); err != nil {
			break
		}
		if len(x.refused) > 0 {
			at, whys = append(at, i), append(whys, errors.New(x.refused[0].Error))
		}
	}
	err = errors.Join(err, x.writer.Close())
	x.writer = nil
	return at, whys, err
}

// write hands all rows to the writer.
func (x *side) write(ctx context.Context, rows *rowBatch) error {
	for from := 0; from < rows.Len(); {
		n, err := x.writer.Write(rows, from)
		if from += n; err != nil {
			return err
		}
		if n > 0 {
			continue
		}
		select {
		case <-x.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// commit makes visible what was prepared for an epoch.
func (x *side) commit(ctx context.Context, epoch dataflow.Epoch, handles [][]byte) (result string, err error) {
	if x.committer == nil {
		if x.committer, err = x.driver.OpenCommitter(ctx, x.env); err != nil {
			return "", err
		}
	}
	var all []dataflow.CommitHandle
	for i, h := range handles {
		all = append(all, dataflow.CommitHandle{Epoch: epoch, Seq: i, Data: h})
	}
	if len(all) > 0 {
		if result, err = x.committer.Commit(ctx, epoch, all); err != nil {
			return "", err
		}
	}
	if x.writer != nil {
		x.writer.Finished(epoch)
	}
	return result, nil
}

func (x *side) close() (err error) {
	if x.writer != nil {
		err = x.writer.Close()
	}
	if x.committer != nil {
		err = errors.Join(err, x.committer.Close())
	}
	x.writer, x.committer = nil, nil
	return err
}

// move gives the rows of a part whose sink cannot have any, for it was never reached, to those behind it.
func (c *chooser) move(ctx context.Context, n *note, last bool) (bool, error) {
	for i, p := range n.parts {
		x := c.sides[p.Sink]
		if !p.fresh || x.why == nil || x.last || c.alone || x.tries <= c.patience.times && !last {
			continue
		}
		all, err := c.rows(ctx, n)
		if err != nil {
			return false, err
		}
		left := p.of(all)
		left.whys = []error{x.why}
		more, wait, err := c.give(ctx, n, p.Sink+1, left, last)
		if wait || err != nil {
			return false, err
		}
		return true, c.keep(ctx, n, slices.Concat(n.parts[:i], more, n.parts[i+1:]))
	}
	return false, nil
}

// instead says which sink has the rows, and why.
func (c *chooser) instead() string {
	var names, whys []string
	to := 0
	for ; c.sides[to].why != nil; to++ {
		names, whys = append(names, c.names[to]), append(whys, plain(c.sides[to].why))
	}
	if to == 1 {
		return fmt.Sprintf("%s%s rows go to %s, for it refuses them: %s", dataflow.Standby, names[0], c.names[to], whys[0])
	}
	return fmt.Sprintf("%s%s rows go to %s, for they refuse them: %s", dataflow.Standby, strings.Join(names, dataflow.StandbyNext), c.names[to], strings.Join(whys, "; "))
}

const failover = "failover"

// behind takes the second sink from {kafka: ..., failover: {files: ...}}; nil: there is none.
func behind(n *yaml.Node) (first, second *yaml.Node) {
	second, ok := find(n, failover)
	if !ok {
		return n, nil
	}
	one := *n
	one.Content = nil
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value != failover {
			one.Content = append(one.Content, n.Content[i:i+2]...)
		}
	}
	return &one, second
}

// standby reads the sink behind another one, which may have one behind it, too.
func (c *compiler) standby(name string, first *writing, n *yaml.Node, in *shape) *writing {
	var to []writing
	c.sink(new(plan), &to, name, n, in)
	if len(to) == 0 {
		return nil
	}
	for _, w := range []*writing{first, &to[0]} {
		if !w.keeps() {
			c.at(n, "failover is between sinks that keep rows, and %s does not, or moves whole files", w.sink.Name)
		}
	}
	return &to[0]
}

// keeps tells whether a sink can be one of several of which one has a row.
func (w *writing) keeps() bool { return w.sink.Refuses && !w.set.whole() }

// chain yields a sink and those behind it.
func (w *writing) chain() iter.Seq[*writing] {
	return func(yield func(*writing) bool) {
		for ; w != nil && yield(w); w = w.standby {
		}
	}
}

// behind is the sink for a writing that has another one behind it: its failover, or else the errors, once it was
// tried as often as the flow says. Where rows wait on the disk they do until the sink is back.
func (b *builder) behind(w *writing) stream.Sink {
	s := &standby{patience: b.retry, most: mostWaiting}
	for x := range w.chain() {
		s.sinks, s.names = append(s.sinks, x.to), append(s.names, x.sink.Name)
	}
	toErrors := func() {
		s.sinks, s.names, s.turned = append(s.sinks, b.errors.to), append(s.names, "the errors"), b.refusedBy(w.name)
	}
	switch {
	case b.test:
		return w.to
	case w.standby != nil:
	case b.retry.times > 0 && b.policy == "" && w.keeps() && b.errors.keeps():
		toErrors()
	case w.sink.Sends && b.buffer == 0 && b.policy == "" && w.keeps() && b.errors.keeps():
		toErrors()
		s.alone = true
		if n, err := spi.ParseSize(w.set.Text("quota")); err == nil {
			s.most = n
		}
	default:
		if to, ok := b.buffered(w); ok {
			return to
		}
		return w.to
	}
	to := s.declared(w.name)
	if s.turned != nil && judges(w.to.Kind) { // the chooser adopts its batches, so its checkpoints may be restored
		to.Options["continues"] = w.to.Kind
	}
	return to
}

// refusedBy makes of rows that a sink refused what the errors get.
func (b *builder) refusedBy(sink string) func(rows []Row, whys []error) []Row {
	return func(rows []Row, whys []error) []Row {
		all := column.NewBatch(refusedSchema)
		for i, r := range rows {
			x := Refusal{Step: sink, Reason: plain(whys[min(i, len(whys)-1)]), Record: b.text(r), ID: newID()}
			if r.From != nil {
				x.Source, x.Split, x.Offset = r.From.Source, r.From.Split, r.From.Offset
			}
			all.Gather(x.row().Batch, []int32{0})
		}
		return record.All(all)
	}
}
