package pattern

import (
	"errors"
	"iter"

	"github.com/weirstream/weir/stream"
)

// An Option is an option of Find and FindRules.
type Option[T any] func(*options[T])

type options[T any] struct {
	uses     []stream.Use
	order    func(a, b T) int
	late     func(ctx stream.Sided, row T)
	timedOut func(ctx stream.Sided, m Match[T])
}

func optionsOf[T any](opts []Option[T]) *options[T] {
	o := &options[T]{}
	for _, set := range opts {
		set(o)
	}
	return o
}

// OrderBy gives rows of a key that have equal times an order, as cmp.Compare does. Without it
// they keep the one in which they came, which another run may change if they come from several
// splits.
func OrderBy[T any](compare func(a, b T) int) Option[T] {
	return func(o *options[T]) { o.order = compare }
}

// LateTo sends rows that come behind the watermark to a tag, which stream.Side reads.
func LateTo[T any](tag *stream.Tag[T]) Option[T] {
	return func(o *options[T]) { o.uses, o.late = append(o.uses, tag), tag.Emit }
}

// TimedOut sends to a tag what f makes of each partial match that still waits for a row when
// its time is over, and of which no match came. Flink sends those with a match as well if a
// step could have taken more rows.
func TimedOut[T, L any](tag *stream.Tag[L], f func(Match[T]) L) Option[T] {
	return func(o *options[T]) {
		o.uses, o.timedOut = append(o.uses, tag), func(ctx stream.Sided, m Match[T]) { tag.Emit(ctx, f(m)) }
	}
}

// Find returns what f makes of each match of a pattern in the rows of a key. A result has the
// event time of the match's last row or, where a not step ends the pattern, that at which its
// time is over.
func Find[K comparable, T, Out any](s stream.Keyed[K, T], name string, p Pattern[T], f func(Match[T]) Out, opts ...Option[T]) stream.Stream[Out] {
	g, err := compile(p)
	only := &stream.ParsedRule[bool, *program[T]]{As: g}
	k := &kind[bool, T, Out]{
		options: optionsOf(opts), result: f, parse: func(bool) *program[T] { return g }, heeds: g.heeds,
		rules: func(stream.Scope) iter.Seq[*stream.ParsedRule[bool, *program[T]]] {
			return func(yield func(*stream.ParsedRule[bool, *program[T]]) bool) { yield(only) }
		},
	}
	return stream.Actors(s, name, k.actor, k.uses...).Keeps(p.kept()).Describe(p.String()).AwaitsTime().Refuse(err).Refuse(missing(f == nil))
}

func missing(function bool) error {
	if function {
		return errors.New("lacks one of its functions: pass all of them")
	}
	return nil
}

// FindRules is Find for patterns that are data: it finds the pattern that build makes of each
// rule, which RuleOf tells of a match. Rules come and are kept as for stream.WithBroadcast.
//
// A rule that changes takes effect with the rows that are matched from then on, those that wait
// for the watermark included. Matches that are under way end under the rule that they began
// with. To take a rule back, let build return Pattern[T]{} for it. If the stream of rules has an
// EventTime, rows wait for it as well: a rule holds from its time on at the latest.
//
// A rule with a pattern that Check refuses finds nothing, and each subtask that comes upon it
// counts it in rules_refused_total: filter the stream of rules by Check to learn what is wrong.
func FindRules[K, RK comparable, T, R, Out any](
	s stream.Keyed[K, T], from stream.Stream[R], rules *stream.Rules[RK, R], name string, build func(R) Pattern[T], f func(Match[T]) Out, opts ...Option[T],
) stream.Stream[Out] {
	k := &kind[R, T, Out]{options: optionsOf(opts), result: f}
	k.parse = func(rule R) *program[T] {
		p := build(rule)
		g, err := compile(p)
		if g.rule = rule; err != nil {
			g.begin, g.refused = 0, len(p.steps) > 0
		}
		return g
	}
	k.rules = func(ctx stream.Scope) iter.Seq[*stream.ParsedRule[R, *program[T]]] {
		return stream.ParseRules(ctx, rules, k.parse)
	}
	return stream.WithBroadcast(s, from, rules, name, k.actor, k.uses...).AwaitsTime().Refuse(missing(build == nil || f == nil))
}
