package from

import (
	"fmt"
	"maps"
	"slices"
)

// failures makes the destination of a failure relationship the flow's dead-letter output. It returns the processors
// that cannot be that.
func (n *nifi) failures(p *processor, relation string, to []*processor, w *way) (stray []*processor) {
	for _, x := range to {
		switch {
		case x == p: // it retries
		case x.onlyLogs():
			x.leaveOut()
		case p.passesOn != "" && p.alwaysReaches(x): // it gets all input already
			w.keeps = true
		case x.logs() && x.leadsOnlyTo(func(y *processor) bool { return y.logs() || y.place != nil }):
			x.leaveOut()
			n.keepFailures(p, x, w)
		case x.retries(p):
			n.retry(x, p, w)
			stray = append(stray, n.failures(p, relation, x.afterRetries(), w)...)
		case !x.writes() || slices.Contains(p.successors(), x):
			n.fault(x.at, "%s follows the relationship %s of %s: a flow sends failures only to a dead-letter output, so connect that relationship to a writing processor of its own", x.name, relation, p.name)
			stray = append(stray, x)
		case w.failed == x:
		case w.failed != nil && x.sameSink(w.failed):
			x.reached = true
		case w.failed != nil:
			n.fault(x.at, "%s and %s both get failures, and a flow has one dead-letter output: connect all failures to one of them", w.failed.name, x.name)
			stray = append(stray, x)
		case w.whole:
			x.leaveOut()
			n.note(x.at, "%s gets no files: a flow retries a file that it cannot copy, and keeps the original", x.name)
		default:
			w.failed, x.reached = x, true
			letters := newWay()
			letters.name = w.name
			w.errors = "{" + n.sink(x, letters) + "}"
			if letters.steps != nil || x.kind == "PutDatabaseRecord" {
				x.fault("", "it needs the fields of the records that failed, and a dead letter has them as one text: send failures to files or a topic")
			}
			x.check()
			out, more := n.onward(x, w)
			stray = append(stray, n.omit(x, x.passesOn, out[x.passesOn])...)
			stray = append(stray, more...)
		}
	}
	return stray
}

// keepFailures accounts for failures that leave the file at or after x.
func (n *nifi) keepFailures(p, x *processor, w *way) {
	w.keeps = true
	n.note(x.at, "%s: its failures leave the definition by way of %s: the flow treats them as its setting errors says", p.name, x.name)
}

// sameSink reports whether p is a last processor with the same settings as another.
func (p *processor) sameSink(other *processor) bool {
	values := func(x *processor) map[string]string {
		all := map[string]string{}
		for name, v := range x.props {
			value, unresolved := x.scope.expand(v.Value)
			all[name] = value + unresolved
		}
		return all
	}
	return p.kind == other.kind && !p.cron && len(p.downstream(nil)) == 1 && maps.Equal(values(p), values(other))
}

// retries reports whether p is a RetryFlowFile that only sends FlowFiles back to the processor at which they failed.
func (p *processor) retries(failed *processor) bool {
	isRetry := func(x *processor) bool { return x.kind == "RetryFlowFile" }
	return isRetry(p) && slices.Equal(p.next("retry"), []*processor{failed}) && !slices.ContainsFunc(p.afterRetries(), isRetry)
}

func (p *processor) afterRetries() []*processor {
	return append(p.next("retries_exceeded"), p.next("failure")...)
}

// retry translates RetryFlowFile. The pauses add up to NiFi's default penalty for each retry.
func (n *nifi) retry(p, failed *processor, w *way) {
	p.reached = true
	times := p.count(3, "maximum-retries", "Maximum Retries")
	p.check()
	switch policy := fmt.Sprintf("{times: %d, within: %ds}", times, 30*times); {
	case w.whole, !failed.writes() && failed.kind != "InvokeHTTP":
		n.note(p.at, "%s is left out: a flow waits for its source, and a step has the same result on every try", p.name)
	case w.retry != "" && w.retry != policy:
		p.fault("", "a flow has one retry policy: give all its RetryFlowFile processors the same maximum")
	default:
		w.retry = policy
	}
}
