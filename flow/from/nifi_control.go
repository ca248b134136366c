package from

import (
	"fmt"
	"strconv"
	"strings"
)

// This file translates the processors that decide how many FlowFiles go where, and how fast.

// maxCopies limits the copies of a row, because the flow lists their numbers.
const maxCopies = 1000

// repeat adds the steps that turn each row into so many, and returns the expression of their numbers from 0.
func (w *way) repeat(p *processor, times int) string {
	if times < 1 || times > maxCopies {
		p.fault("", "a flow can turn one record into at most %d equal ones", maxCopies)
		return "null"
	}
	numbers := make([]string, times)
	for i := range numbers {
		numbers[i] = strconv.Itoa(i)
	}
	number := w.each("copy", "split('"+strings.Join(numbers, ",")+"', ',')")
	if w.text == "" {
		w.add("drop: [" + number + "]")
	}
	return "cast(" + number + " as string)"
}

// duplicate translates DuplicateFlowFile.
func (n *nifi) duplicate(p *processor, w *way) {
	w.needSingle(p)
	w.attributes["copy.index"] = w.repeat(p, 1+p.count(0, "Number of Copies"))
	if w.text == "" {
		delete(w.attributes, "copy.index")
	}
}

// controlRate translates ControlRate.
func (n *nifi) controlRate(p *processor, w *way) {
	w.needSingle(p)
	if p.text("data rate", "Rate Control Criteria") != "flowfile count" {
		p.fault("Rate Control Criteria", "a flow limits only the number of records: choose flowfile count")
		p.foreign = true
		return
	}
	per, ok := parsePeriod(p.text("1 min", "Time Duration"))
	if !ok {
		p.fault("Time Duration", "want a time such as 1 min")
	}
	text := fmt.Sprintf("{name: %s, limit: {rows: %d, per: %v}}", w.unique(p.label(), "-"), p.count(0, "Maximum Rate"), per)
	w.steps = append(w.steps, &flowStep{text: text, once: p})
	if w.forked {
		n.note(p.at, "%s: its backpressure also slows the other branches of the flow", p.name)
	}
}

// distribute translates DistributeLoad.
func (n *nifi) distribute(p *processor, w *way) {
	count := p.count(1, "Number of Relationships")
	if count == 1 {
		return
	}
	w.needSingle(p)
	for i := 1; i <= count; i++ {
		if name := strconv.Itoa(i); len(p.next(name)) != 1 || p.text("1", name) != "1" {
			p.fault("", "a flow spreads records evenly: give the relationship %d one destination and the weight 1", i)
			return
		}
	}
	if w.forked {
		p.fault("", "a flow spreads records only before any fork: give this branch a flow of its own")
	}
	w.add("spread: evenly")
}
