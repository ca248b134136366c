package from

import (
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
	roleCopy         // the input once more, or what follows a write, unless the flow passes that on
	roleUnused       // nothing, with the processor's settings
)

var (
	failureRelationships = []string{"failure", "no retry", "retry", "errors", "not.found", "permission.denied", "comms.failure", "parse.failure", "parse failure", "reject"}
	sinkFamilies         = strings.Fields("PublishKafka PublishKafkaRecord PutElasticsearchHttp PutElasticsearchJson PutDatabaseRecord PutSQL PostHTTP PutKafka PublishMQTT")
	sourceFamilies       = strings.Fields("TailFile ConsumeKafka ConsumeKafkaRecord ListenHTTP ListenSyslog ListenTCP ListenUDP " +
		"GetHTTP HandleHttpRequest GetKafka ConsumeMQTT GenerateTableFetch " +
		"GenerateFlowFile InvokeHTTP ExecuteProcess ExecuteSQL ExecuteSQLRecord QueryDatabaseTable QueryDatabaseTableRecord")

	// dataRelationship names the data relationship of the processors that do not call it success.
	dataRelationship = map[string]string{
		"EvaluateJsonPath": "matched", "SplitJson": "split", "SplitText": "splits", "SplitRecord": "splits", "MergeContent": "merged", "MergeRecord": "merged", "InvokeHTTP": "response",
		"SplitAvro": "split", "ConvertJSONToSQL": "sql", "ConsumeMQTT": "message",
	}
)

// family returns the type of a processor without the version of its client, as in ConsumeKafka_2_6.
func (p *processor) family() string {
	family, _, _ := strings.Cut(p.kind, "_")
	return family
}

// writes reports whether a processor becomes a sink other than the console.
func (p *processor) writes() bool {
	return slices.Contains(sinkFamilies, p.family()) || slices.Contains(fileSinks, p.kind) || p.kind == "InvokeHTTP" && p.sendsBody() && !p.feeds("Response") && !p.feeds("Original")
}

// reads reports whether a processor can become a source.
func (p *processor) reads() bool {
	return slices.Contains(sourceFamilies, p.family()) || slices.Contains(fileSources, p.kind)
}

func (p *processor) logs() bool { return p.kind == "LogAttribute" || p.kind == "LogMessage" }

// onlyLogs reports whether a processor and all that follow it do nothing but log.
func (p *processor) onlyLogs() bool {
	return p.leadsOnlyTo((*processor).logs)
}

// leadsOnlyTo reports whether a processor and all that follow it meet a condition.
func (p *processor) leadsOnlyTo(meets func(*processor) bool) bool {
	return meets(p) && !slices.ContainsFunc(p.downstream(nil), func(x *processor) bool { return !meets(x) })
}

// feeds reports whether more than a log follows a relationship.
func (p *processor) feeds(relation string) bool {
	return slices.ContainsFunc(p.next(relation), func(x *processor) bool { return !x.onlyLogs() })
}

func (p *processor) role(relation string) role {
	name := strings.ToLower(relation)
	switch {
	case (p.kind == "RouteOnAttribute" || p.kind == "RouteOnContent" || p.kind == "RouteText" || p.kind == "ExtractText") && (relation == "matched" || relation == "unmatched"):
		return roleData
	case (p.kind == "RouteOnAttribute" || p.kind == "RouteOnContent" || p.kind == "RouteText" || p.kind == "QueryRecord") && p.props[relation] != nil:
		return roleData
	case p.kind == "DistributeLoad", relation != "" && relation == p.passesOn:
		return roleData
	case p.kind == "InvokeHTTP" && p.in == 0 && name != "response":
		return roleUnused // these carry the incoming FlowFile
	case p.kind == "ValidateRecord" && (name == "valid" || name == "invalid"):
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
		n.noteStuck(p, r, stuck, w)
		if len(to) == 0 {
			continue
		}
		switch kind {
		case roleData:
			out[r] = to
		case roleFailure:
			stray = append(stray, n.failures(p, r, to, w)...)
		case roleUnused:
			n.note(p.at, "%s sends nothing to its relationship %s, so that connection is left out", p.name, r)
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
	case p.cron && !p.polled:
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
