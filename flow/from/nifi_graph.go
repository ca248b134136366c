package from

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Every connection of a translated processor is accounted for by the role of its relationship, and every processor
// that no flow reaches is reported.

// A role says what a relationship carries.
type role int

const (
	roleUnknown role = iota
	roleData         // the records that the flow passes on
	roleFailure      // what the processor cannot use; a flow has one dead-letter output for them
	roleCopy         // the input once more, or what follows a write; a flow has no place for it
	roleUnused       // nothing, with the processor's settings
)

var (
	failureRelationships = []string{"failure", "no retry", "retry", "errors", "not.found", "permission.denied", "comms.failure", "parse.failure", "parse failure", "reject"}
	sinkFamilies         = strings.Fields("PublishKafka PublishKafkaRecord PutElasticsearchHttp PutElasticsearchJson PutDatabaseRecord PutSQL")
	sourceFamilies       = strings.Fields("TailFile ConsumeKafka ConsumeKafkaRecord ListenHTTP ListenSyslog ListenTCP ListenUDP " +
		"GenerateFlowFile InvokeHTTP ExecuteProcess ExecuteSQL ExecuteSQLRecord QueryDatabaseTable QueryDatabaseTableRecord")

	// dataRelationship names the data relationship of the processors that do not call it success.
	dataRelationship = map[string]string{
		"EvaluateJsonPath": "matched", "SplitJson": "split", "SplitText": "splits", "SplitRecord": "splits", "MergeContent": "merged", "MergeRecord": "merged", "InvokeHTTP": "response",
		"SplitAvro": "split", "ConvertJSONToSQL": "sql",
	}
)

// family returns the type of a processor without the version of its client, as in ConsumeKafka_2_6.
func (p *processor) family() string {
	family, _, _ := strings.Cut(p.kind, "_")
	return family
}

// writes reports whether a processor becomes a sink other than the console.
func (p *processor) writes() bool {
	return slices.Contains(sinkFamilies, p.family()) || slices.Contains(fileSinks, p.kind) || p.kind == "InvokeHTTP" && p.sendsBody() && !p.usesResponse()
}

// reads reports whether a processor can become a source.
func (p *processor) reads() bool {
	return slices.Contains(sourceFamilies, p.family()) || slices.Contains(fileSources, p.kind)
}

func (p *processor) logs() bool { return p.kind == "LogAttribute" || p.kind == "LogMessage" }

// onlyLogs reports whether a processor and all that follow it do nothing but log.
func (p *processor) onlyLogs() bool {
	return p.logs() && !slices.ContainsFunc(p.downstream(nil), func(x *processor) bool { return !x.logs() })
}

func (p *processor) role(relation string) role {
	name := strings.ToLower(relation)
	switch {
	case (p.kind == "RouteOnAttribute" || p.kind == "RouteOnContent" || p.kind == "ExtractText") && (relation == "matched" || relation == "unmatched"):
		return roleData
	case (p.kind == "RouteOnAttribute" || p.kind == "RouteOnContent" || p.kind == "QueryRecord") && p.props[relation] != nil:
		return roleData
	case slices.Contains(failureRelationships, name):
		return roleFailure
	case name == "original" || p.writes():
		return roleCopy
	case p.kind == "EvaluateJsonPath" && name == "unmatched":
		if p.setsAttributes() {
			return roleUnused // a missing path gives an empty attribute
		}
		return roleFailure
	case name == dataRelationship[p.kind], name == "success" && dataRelationship[p.kind] == "", !known(p.kind):
		return roleData
	}
	return roleUnknown
}

// follow returns the enabled processors that a relationship leads to, behind ports and funnels. stuck has the disabled
// processors, funnels and ports at which FlowFiles wait instead.
func (p *processor) follow(relation string) (next, stuck []*processor) {
	var passed []*processor
	var visit func(all []*processor)
	visit = func(all []*processor) {
		for _, to := range all {
			switch {
			case to.off, to.kind == "" && len(to.out) == 0:
				stuck = append(stuck, to)
			case to.kind != "":
				next = append(next, to)
			case !slices.Contains(passed, to):
				passed = append(passed, to)
				for _, r := range slices.Sorted(maps.Keys(to.out)) {
					visit(to.out[r])
				}
			}
		}
	}
	visit(p.out[relation])
	return next, stuck
}

func (p *processor) next(relation string) []*processor {
	next, _ := p.follow(relation)
	return next
}

// successors returns the processors that get the data of p.
func (p *processor) successors() (all []*processor) {
	for _, r := range slices.Sorted(maps.Keys(p.out)) {
		if p.role(r) == roleData {
			all = append(all, p.next(r)...)
		}
	}
	return all
}

// downstream returns p and all that it leads to, by the given successors or, with nil, by any relationship.
func (p *processor) downstream(successors func(*processor) []*processor) []*processor {
	all, seen := []*processor{p}, map[*processor]bool{p: true}
	for i := 0; i < len(all); i++ {
		var next []*processor
		if successors != nil {
			next = successors(all[i])
		} else {
			for _, r := range slices.Sorted(maps.Keys(all[i].out)) {
				next = append(next, all[i].next(r)...)
			}
		}
		for _, x := range next {
			if !seen[x] {
				all, seen[x] = append(all, x), true
			}
		}
	}
	return all
}

// consumers returns all processors that the data of p passes through.
func (p *processor) consumers() []*processor { return p.downstream((*processor).successors)[1:] }

// leaveOut records that a processor and those after it are knowingly not translated.
func (p *processor) leaveOut() {
	for _, x := range p.downstream(nil) {
		x.leftOut = true
	}
}

// onward accounts for all connections of a processor, and returns those that carry data. stray has the processors
// after those that cannot be translated.
func (n *nifi) onward(p *processor, w *way) (out map[string][]*processor, stray []*processor) {
	w.noteFailures(p)
	out = map[string][]*processor{}
	for _, r := range slices.Sorted(maps.Keys(p.out)) {
		to, stuck := p.follow(r)
		kind := p.role(r)
		for _, x := range stuck {
			if x.exit && kind != roleUnused {
				n.fault(x.at, "%s: its relationship %s leaves the definition through the port %s: download the process group around it", p.name, r, x.name)
			} else if kind == roleData && len(to) == 0 && !p.logs() && known(p.kind) {
				n.fault(x.at, "%s: its relationship %s leads only to a disabled processor, where NiFi keeps the records and a flow would drop them: connect it or terminate it", p.name, r)
			}
		}
		if len(to) == 0 {
			continue
		}
		switch kind {
		case roleData:
			out[r] = to
		case roleFailure:
			stray = append(stray, n.failures(p, r, to, w)...)
		case roleUnused:
			n.note(p.at, "%s sends nothing to its relationship %s, so what follows there is left out", p.name, r)
			for _, x := range to {
				x.leaveOut()
			}
		case roleCopy, roleUnknown:
			stray = append(stray, n.omit(p, r, to)...)
		}
	}
	return out, stray
}

// checkSchedule accounts for the schedule of a processor, unless it became the polling interval of a source.
func (p *processor) checkSchedule() {
	switch period, ok := parsePeriod(p.every); {
	case p.cron:
		p.fault("", "it runs on the CRON schedule %s, and a flow runs all the time: give it a timer, and start the imported flow from a DAG if the times matter", p.every)
	case !p.polled && p.every != "" && (!ok || period > 0):
		p.n.note(p.at, "%s runs only every %s: a flow does not wait that long", p.name, p.every)
	}
}

// omit accounts for the processors after a relationship that a flow does not have. Only logging can be left out, and
// it returns the others.
func (n *nifi) omit(p *processor, relation string, to []*processor) (stray []*processor) {
	for _, x := range to {
		if !x.onlyLogs() {
			n.fault(x.at, "%s follows the relationship %s of %s, which a flow does not have: connect it beside the processors that write, or remove it", x.name, relation, p.name)
			stray = append(stray, x)
			continue
		}
		x.leaveOut()
		n.note(x.at, "%s only logs the relationship %s of %s, and is left out", x.name, relation, p.name)
	}
	return stray
}

// failures makes the destination of a failure relationship the flow's dead-letter output. It returns the processors
// that cannot be that.
func (n *nifi) failures(p *processor, relation string, to []*processor, w *way) (stray []*processor) {
	for _, x := range to {
		switch {
		case x == p: // it retries
		case x.onlyLogs():
			x.leaveOut()
		case x.retries(p):
			n.retry(x, p, w)
			stray = append(stray, n.failures(p, relation, x.afterRetries(), w)...)
		case !x.writes() || slices.Contains(p.successors(), x):
			n.fault(x.at, "%s follows the relationship %s of %s: a flow sends failures only to a dead-letter output, so connect that relationship to a writing processor of its own", x.name, relation, p.name)
			stray = append(stray, x)
		case w.failed == x:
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
			_, more := n.onward(x, w)
			stray = append(stray, more...)
		}
	}
	return stray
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

// queueKind is the type of a processor that stands for a connection in which FlowFiles stay.
const queueKind = "a queue"

// addQueues gives a sink to the data that NiFi keeps before a funnel without an exit, or before an UpdateAttribute that
// it cannot start because its output is neither connected nor terminated.
func (n *nifi) addQueues() {
	for _, p := range n.all {
		if p.kind == "UpdateAttribute" && p.in > 0 && len(p.out) == 0 && p.ends == nil {
			p.kind, p.props, p.every, p.cron = queueKind, nil, "", false
		}
		for r := range p.out {
			to, stuck := p.follow(r)
			funnel := slices.IndexFunc(stuck, func(x *processor) bool { return !x.off && !x.exit })
			if p.kind != "" && !p.logs() && to == nil && funnel >= 0 && p.role(r) == roleData {
				p.out[r] = append(p.out[r], &processor{n: n, name: p.name + " " + r, kind: queueKind, at: stuck[funnel].at, known: map[string]bool{}})
			}
		}
	}
}
