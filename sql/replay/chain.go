package replay

import (
	"cmp"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

const batchRows = 4096

// A chain runs a source and the stateless operators behind it, without the engine.
type chain struct {
	job       spi.Job
	edges     []dataflow.Edge
	source    *dataflow.Operator
	operators map[dataflow.OperatorID]spi.Runner // sinks have none
	emit      func(sink dataflow.OperatorID, r record.Row, time int64) error
	err       error // the first of an operator or of emit

	stamper spi.SourceRunner
	splits  []string
}

func newChain(job spi.Job, emit func(dataflow.OperatorID, record.Row, int64) error) (c *chain, err error) {
	graph := job.Graph()
	c = &chain{job: job, edges: graph.Edges, operators: map[dataflow.OperatorID]spi.Runner{}, emit: emit}
	for i, op := range graph.Operators {
		switch {
		case op.Kind == dataflow.KindSource:
			c.source = &graph.Operators[i]
			c.stamper, err = job.NewSource(op.Name)
		case op.Keyed:
			err = fmt.Errorf("the operator %q has state", op.Name)
		case op.Kind != dataflow.KindSink:
			if c.operators[op.Name], err = job.NewRunner(op.Name); err == nil {
				err = c.operators[op.Name].Open(host{chain: c, name: op.Name}, nil)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return c, nil
}

// pull passes on what a reader has now, and reports whether that was anything.
func (c *chain) pull(reader spi.Reader) (bool, error) {
	var rejected []spi.Rejected
	b := c.stamper.NewBatch(0)
	split, n, err := reader.Poll(b, batchRows, &rejected)
	if err != nil {
		return false, err
	}
	if ids, _ := reader.Splits(); len(ids) != len(c.splits) {
		c.splits = ids
		c.stamper.Assign(ids, slices.Repeat([]int64{dataflow.MinTime}, len(ids)))
	}
	if n > 0 {
		c.err = c.stamper.Stamp(split, b, 0, dataflow.MaxTime/2) // no record is ahead of that clock
		c.send(c.source.Name, 0, b)
	}
	for _, e := range c.edges {
		if e.From == c.source.Name && e.Port == 1 && rejected != nil {
			letters := c.operators[e.To].NewBatch(e.ToPort, len(rejected))
			copy(unsafe.Slice((*spi.Rejected)(letters.Extend(len(rejected))), len(rejected)), rejected)
			c.step(e, letters)
		}
	}
	return n > 0 || rejected != nil, c.err
}

func (c *chain) send(from dataflow.OperatorID, port int, b spi.Batch) {
	for _, e := range c.edges {
		if e.From == from && e.Port == port {
			c.step(e, b)
		}
	}
}

func (c *chain) step(e dataflow.Edge, b spi.Batch) {
	runner := c.operators[e.To]
	for from := 0; from < b.Len() && c.err == nil; {
		n, err := 1, error(nil)
		if runner != nil {
			n, err = runner.Step(e.ToPort, b, from)
		} else {
			err = c.emit(e.To, unsafe.Slice((*record.Row)(b.Base()), b.Len())[from], b.Head().Times[from])
		}
		from, c.err = from+n, cmp.Or(c.err, err)
	}
}

// A host is what a stateless operator sees of its chain.
type host struct {
	spi.Host // nil: the other methods are about state
	chain    *chain
	name     dataflow.OperatorID
}

func (host) Subtask() (index, parallelism int) { return 0, 1 }
func (host) Room(int) int                      { return batchRows }
func (host) Now() int64                        { return 0 }
func (host) Watermark() int64                  { return dataflow.MinTime }
func (host) Count(string, int64)               {}

func (h host) Send(port int, b spi.Batch) spi.Batch {
	h.chain.send(h.name, port, b)
	b.Reset()
	return b
}
