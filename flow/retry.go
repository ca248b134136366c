package flow

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	failoversink "github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A retry says how often what others refuse is tried again, and in which time.
type retry struct {
	times  int // 0: as the step does without being told
	within time.Duration
}

var retrySettings = []Setting{
	{Name: "times", Type: Whole, Required: true, Doc: "how often a step tries again what another system did not do"},
	{Name: "within", Type: Span, Doc: "the time over which the tries are spread, each after a pause twice as long as the last; 1m by default"},
}

var errorsParts = []string{"retry", "then"}

// errorsOf reads what is to become of records that cannot be used: {retry: ..., then: ...}, or what stands behind
// then alone. A nil node is as if nothing was said.
func (c *compiler) errorsOf(n *yaml.Node) (r retry, then *yaml.Node) {
	if n == nil || !slices.ContainsFunc(errorsParts, func(part string) bool { _, ok := find(n, part); return ok }) {
		return r, n
	}
	for key, value := range yamlfile.Pairs(n) {
		switch {
		case key.Value == "then":
			then = value
		case key.Value == "retry":
			s := c.settings(value, "retry", retrySettings)
			if r = (retry{s.Whole("times", 1), s.Span("within", time.Minute)}); r.times < 1 || r.times > 30 {
				s.Fault("times", "retry tries again 1 to 30 times, not %d", r.times)
			}
			r.times = min(max(r.times, 1), 30)
		case c.flow.connectors.Sink(key.Value) != nil:
			c.at(key, "with retry, the sink goes under then: write then: {%s: ...}", key.Value)
		default:
			c.Unknown(key, "part of errors", errorsParts)
		}
	}
	return r, then
}

// retries refuses to try again where nothing can fail in a way that passes.
func (c *compiler) retries(p *plan) {
	can := slices.ContainsFunc(p.sources, func(r reading) bool { return r.source.Polls() }) ||
		slices.ContainsFunc(p.steps, func(s passage) bool { return s.asks }) || slices.ContainsFunc(p.sinks, func(w writing) bool { return w.keeps() })
	if n, ok := find(c.flow.errors, "retry"); ok && !can && len(c.All) == 0 {
		c.at(n, "no step or sink here calls another system, and an expression has the same result on every try: remove retry")
	}
}

func (r retry) policy() failoversink.Retry {
	return failoversink.Retry{Times: r.times, Within: r.within}
}

// call does what a step asks of another system until it succeeds or no try is left.
func (r retry) call(ctx context.Context, ask func(ctx context.Context) error) error {
	for n := 1; ; n++ {
		one, cancel := context.WithTimeout(ctx, askTimeout)
		err := ask(one)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if n > r.times {
			return fmt.Errorf("%w (tried %d times within %v)", err, n, r.within)
		}
		if err := clock.Sleep(ctx, clock.Wall(), r.policy().Pause(n)); err != nil {
			return err
		}
	}
}

// askTimeout is how long one answer may take.
const askTimeout = 30 * time.Second
