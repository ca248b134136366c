package browse

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/fetch"
)

// A messagePage keeps the messages that are nearest to one end of some partitions, as many as a page holds.
//
// Of each partition it keeps exactly the added messages outside the partition's rest. Consecutive pages therefore have
// each message once, even if the times in a partition are out of order.
type messagePage struct {
	parts               map[int32]*pagePart
	forward             bool // from the oldest messages
	limit, count, bytes int
	tooLarge            *api.Message // the last that was dropped for its size: a smaller one beyond it would leave a gap in time
}

// A pagePart is the share of one partition.
type pagePart struct {
	kept []api.Message // nearest first
	rest fetch.Span
	full bool // one of its messages had no room
}

func newMessagePage(spans map[int32]fetch.Span, limit int, forward bool) *messagePage {
	p := &messagePage{parts: map[int32]*pagePart{}, forward: forward, limit: limit}
	for n, s := range spans {
		p.parts[n] = &pagePart{rest: s}
	}
	return p
}

// advance takes up to step offsets from the rest of each partition that has room, for the caller to read.
func (p *messagePage) advance(step int64) map[int32]fetch.Span {
	next := map[int32]fetch.Span{}
	for n, part := range p.parts {
		s := part.rest
		if part.full || s.From >= s.To {
			continue
		}
		if p.forward {
			s.To = min(s.To, s.From+step)
			part.rest.From = s.To
		} else {
			s.From = max(s.From, s.To-step)
			part.rest.To = s.From
		}
		next[n] = s
	}
	return next
}

func byOffset(a, b api.Message) int { return cmp.Compare(a.Offset, b.Offset) }

func byTime(a, b api.Message) int {
	return cmp.Or(cmp.Compare(a.Timestamp, b.Timestamp), byOffset(a, b), cmp.Compare(a.Partition, b.Partition))
}

// directed turns the result of a comparison into one in the direction of reading.
func (p *messagePage) directed(order int) int {
	if p.forward {
		return order
	}
	return -order
}

// add takes the messages of the spans that advance has returned, in any order.
func (p *messagePage) add(m api.Message) {
	part := p.parts[m.Partition]
	if part.rest.From <= m.Offset && m.Offset < part.rest.To {
		return
	}
	at, _ := slices.BinarySearchFunc(part.kept, m, func(a, b api.Message) int { return p.directed(byOffset(a, b)) })
	part.kept = slices.Insert(part.kept, at, m)
	p.count, p.bytes = p.count+1, p.bytes+sizeOf(m)
	if p.count > p.limit || p.tooLarge != nil && len(p.parts) > 1 && p.directed(byTime(m, *p.tooLarge)) > 0 {
		p.dropFarthest()
	}
	for p.bytes > MaxPageBytes && p.count > 1 {
		p.tooLarge = new(p.dropFarthest())
	}
}

// dropFarthest compares the last message of each partition by time, and moves the farthest to the rest.
func (p *messagePage) dropFarthest() api.Message {
	var from *pagePart
	var m api.Message
	for _, part := range p.parts {
		if n := len(part.kept); n > 0 && (from == nil || p.directed(byTime(part.kept[n-1], m)) > 0) {
			from, m = part, part.kept[n-1]
		}
	}
	from.kept, from.full = slices.Delete(from.kept, len(from.kept)-1, len(from.kept)), true
	p.count, p.bytes = p.count-1, p.bytes-sizeOf(m)
	if p.forward {
		from.rest.From = m.Offset
	} else {
		from.rest.To = m.Offset + 1
	}
	return m
}

func (p *messagePage) result() api.Messages {
	r := api.Messages{Messages: []api.Message{}}
	for _, n := range slices.Sorted(maps.Keys(p.parts)) {
		r.Messages = append(r.Messages, p.parts[n].kept...)
		if s := p.parts[n].rest; s.From < s.To {
			r.Rest = append(r.Rest, api.OffsetRange{Partition: n, From: s.From, To: s.To})
		}
	}
	order := byTime
	if len(p.parts) == 1 {
		order = byOffset
	}
	slices.SortFunc(r.Messages, order)
	return r
}
