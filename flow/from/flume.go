package from

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// A flume is the configuration of one agent.
type flume struct {
	reader
	agent    string
	all      map[string]*property // below the agent's name
	keys     []string             // of all, by line
	settings map[string]string
	servers  map[string]string // connections by their settings

	consumers map[[3]string]string // the part that reads, by brokers, group and topic
}

// parts are what an agent has, and how it names it.
var parts = []string{"sources", "channels", "sinks", "sinkgroups"}

// Flume makes a flow of each source of a Flume agent. agent names it where the file has several.
func Flume(file string, text []byte, agent string) (*Result, error) {
	f := &flume{reader: reader{file: file}, agent: agent, all: map[string]*property{}, settings: map[string]string{}, servers: map[string]string{}, consumers: map[[3]string]string{}}
	props := f.properties(string(text))
	agents := map[string]int{}
	for _, p := range props {
		name, rest, _ := strings.Cut(p.key, ".")
		if slices.Contains(parts, rest) && agents[name] == 0 {
			agents[name] = p.line
		}
	}
	names := slices.SortedFunc(maps.Keys(agents), func(a, b string) int { return agents[a] - agents[b] })
	switch {
	case len(names) == 0:
		f.fault(1, "the file has no agent: Flume's begin with a line such as a1.sources = r1")
		return f.result(nil, nil)
	case agent == "" && len(names) > 1:
		f.fault(agents[names[1]], "the file has the agents %s: say which one with --agent", strings.Join(names, " and "))
		return f.result(nil, nil)
	case agent == "":
		f.agent = names[0]
	case agents[agent] == 0:
		f.fault(1, "there is no agent %s, only %s", agent, strings.Join(names, " and "))
		return f.result(nil, nil)
	}
	for _, p := range props {
		name, rest, _ := strings.Cut(p.key, ".")
		if name != f.agent {
			if agents[name] == 0 {
				f.note(p.line, "%s belongs to no agent and is passed over", p.key)
			}
			continue
		}
		p.value = f.variables(p)
		f.all[rest] = p
		f.keys = append(f.keys, rest)
	}
	var flows []Flow
	for _, name := range f.list("sources") {
		flows = append(flows, f.source(name)...)
	}
	flows = append(flows, f.channelFlows()...)
	if len(flows) == 0 && len(f.list("sources")) == 0 {
		f.sourceless()
		return f.result(nil, nil)
	}
	f.unread()
	f.rest()
	return f.result(flows, f.settings)
}

// sourceless says that the agent reads nothing, and which line was probably meant to name its sources.
func (f *flume) sourceless() {
	for _, key := range f.keys {
		if !strings.Contains(key, ".") && key != "sources" && dataflow.Nearest(key, parts) == "sources" {
			f.fault(f.all[key].line, "the agent %s has no sources, and %[1]s.%s is not known: did you mean %[1]s.sources?", f.agent, key)
			return
		}
	}
	f.fault(1, "the agent %s has no sources: name them, as in %[1]s.sources = r1", f.agent)
}

// unread looks at the parts that no source led to, perhaps because it has a fault.
func (f *flume) unread() {
	first := func(place string) bool {
		p := f.all[place+".type"]
		return p != nil && !p.used
	}
	for _, s := range f.list("sinks") {
		if first("sinks."+s) || f.all["sinks."+s+".type"] == nil {
			f.sink(s, eventsOf(feed{unconnected: true}), map[string]string{}, false)
		}
	}
	for _, c := range f.list("channels") {
		if first("channels." + c) {
			f.channel(c)
		}
	}
	for _, g := range f.list("sinkgroups") {
		f.list("sinkgroups." + g + ".sinks")
		if first("sinkgroups." + g + ".processor") {
			f.part("sinkgroups."+g+".processor", processorTypes).skip()
		}
	}
}

var variable = regexp.MustCompile(`\$\{([^}]*)\}`)

// variables puts in those of the environment.
func (f *flume) variables(p *property) string {
	return variable.ReplaceAllStringFunc(p.value, func(ref string) string {
		name := strings.TrimPrefix(ref[2:len(ref)-1], "env:")
		value, ok := os.LookupEnv(name)
		if !ok {
			f.fault(p.line, "%s: there is no variable %s in the environment", ref, name)
		}
		return value
	})
}

// list returns the names that a property has.
func (f *flume) list(key string) []string {
	p := f.all[key]
	if p == nil {
		return nil
	}
	p.used = true
	names, comment, ok := strings.Cut(p.value, "#")
	if ok {
		f.note(p.line, "#%s is no name and passed over: comments have lines of their own", comment)
	}
	return strings.Fields(names)
}

// rest notes the settings that nothing asked for.
func (f *flume) rest() {
	for _, key := range f.keys {
		p := f.all[key]
		if p.used {
			continue
		}
		kind, name, _ := strings.Cut(key, ".")
		name, _, _ = strings.Cut(name, ".")
		switch {
		case !slices.Contains(parts, kind):
			f.unknown(p.line, p.key, kind, parts)
		case !slices.Contains(f.list(kind), name):
			f.note(p.line, "%s belongs to none of %s.%s = %s and is passed over", p.key, f.agent, kind, strings.Join(f.list(kind), " "))
		default:
			f.unknown(p.line, p.key, kind, nil)
		}
	}
}

// A part is a source, channel, sink, group or interceptor.
type part struct {
	f     *flume
	at    string // sources.r1.
	line  int
	kind  string // of its type
	known []string
}

// part finds one by its place. types are the names of its types, by those that Flume gives them.
func (f *flume) part(at string, types map[string]string) *part {
	x := &part{f: f, at: at + ".", line: 1}
	p := f.all[x.at+"type"]
	if p == nil {
		for _, key := range f.keys { // somewhere near
			if strings.HasPrefix(key, x.at) || f.all[key].value != "" && slices.Contains(strings.Fields(f.all[key].value), at[strings.LastIndex(at, ".")+1:]) {
				x.line = f.all[key].line
				break
			}
		}
		f.fault(x.line, "%s.%s has no type: add %s.%stype = %s", f.agent, at, f.agent, x.at, slices.Sorted(maps.Values(types))[0])
		return x
	}
	p.used, x.line = true, p.line
	name := strings.ToLower(strings.TrimSuffix(p.value, "$Builder"))
	if x.kind = types[name]; x.kind == "" {
		f.fault(p.line, "%s = %s: weir has no such %s; it has %s", p.key, p.value, strings.TrimSuffix(strings.Split(at, ".")[len(strings.Split(at, "."))-2], "s"), strings.Join(slices.Compact(slices.Sorted(maps.Values(types))), ", "))
		x.skip()
	}
	return x
}

// skip passes over all settings of a part that has a fault.
func (x *part) skip() {
	for _, key := range x.f.keys {
		if strings.HasPrefix(key, x.at) {
			x.f.all[key].used = true
		}
	}
}

// text returns a setting, or def.
func (x *part) text(name, def string) string {
	x.known = append(x.known, name)
	if p := x.f.all[x.at+name]; p != nil {
		p.used = true
		return p.value
	}
	return def
}

// required returns a setting that must be given.
func (x *part) required(name string) string {
	text := x.text(name, "")
	if text == "" {
		x.fault(name, "it is missing")
	}
	return text
}

// is reports whether a setting is true. Its default is false.
func (x *part) is(name string) bool { return strings.EqualFold(x.text(name, ""), "true") }

// integer returns a setting that is a number within bounds, or def.
func (x *part) integer(name string, def, low, high int64) int64 {
	text := x.text(name, "")
	if text == "" {
		return def
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < low || n > high {
		x.fault(name, "%s: want a whole number from %d to %d", text, low, high)
	}
	return n
}

// expression returns a setting that is a regular expression. Without a default, the setting is required.
func (x *part) expression(name, def string) string {
	text := x.text(name, def)
	if text == "" {
		x.fault(name, "it is missing")
	} else if err := expressed(text); err != nil {
		x.fault(name, "%v", err)
	}
	return text
}

// lineOf is where a setting stands, or its part.
func (x *part) lineOf(name string) int {
	if p := x.f.all[x.at+name]; p != nil {
		return p.line
	}
	return x.line
}

func (x *part) fault(name, format string, args ...any) {
	x.f.fault(x.lineOf(name), "%s.%s%s: %s", x.f.agent, x.at, name, fmt.Sprintf(format, args...))
}

// below returns the settings whose names begin so, by the rest of these.
func (x *part) below(prefix string) map[string]string {
	out := map[string]string{}
	for _, key := range x.f.keys {
		if name, ok := strings.CutPrefix(key, x.at+prefix); ok {
			out[name] = x.f.all[key].value
			x.f.all[key].used = true
		}
	}
	return out
}

// idle notes settings that Flume has and that mean nothing here.
func (x *part) idle(why string, names ...string) {
	for _, name := range names {
		x.known = append(x.known, name)
		if p := x.f.all[x.at+name]; p != nil && !p.used {
			p.used = true
			x.f.note(p.line, "%s means nothing here: %s", p.key, why)
		}
	}
}

// only refuses a setting whose value is another than the one that is kept to.
func (x *part) only(name, value, why string) {
	if got := x.text(name, value); !strings.EqualFold(got, value) {
		x.fault(name, "%s is not supported: %s", got, why)
	}
}

// end notes what is left of the part. Each setting that Flume has for it was translated, noted as idle or refused, so
// Flume ignores these too.
func (x *part) end() {
	for _, key := range x.f.keys {
		if name, ok := strings.CutPrefix(key, x.at); ok && !x.f.all[key].used {
			x.f.all[key].used = true
			x.f.unknown(x.f.all[key].line, x.f.all[key].key, name, x.known)
		}
	}
}
