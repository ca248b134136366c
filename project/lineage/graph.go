package lineage

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
)

// A Writer is an output with the job or the DAG that it belongs to.
type Writer struct {
	Resource *api.Resource
	Output   *api.Output
}

// A Graph links the datasets of some resources, which it refers to and does not copy. It may have cycles. It is immutable.
type Graph struct {
	datasets []api.Dataset
	known    map[api.Dataset]bool
	writers  map[api.Dataset][]Writer
	readers  map[api.Dataset][]Writer
	matches  map[api.Dataset][]api.Dataset // the topics of each topic pattern
}

// NewGraph returns the graph of the resources of one or more projects.
func NewGraph(resources []api.Resource) *Graph {
	g := &Graph{
		known: map[api.Dataset]bool{}, writers: map[api.Dataset][]Writer{}, readers: map[api.Dataset][]Writer{},
		matches: map[api.Dataset][]api.Dataset{},
	}
	var all []Writer
	for i := range resources {
		r := &resources[i]
		if r.Kind == api.TopicResource || r.Kind == api.TableResource {
			g.known[Parse(r.Name)] = true
		}
		for _, c := range r.Checks {
			g.known[c.Dataset] = true
		}
		for k := range r.Outputs {
			o := &r.Outputs[k]
			g.known[o.Dataset], g.writers[o.Dataset] = true, append(g.writers[o.Dataset], Writer{r, o})
			for _, in := range o.Inputs {
				g.known[in.Dataset] = true
			}
			all = append(all, Writer{r, o})
		}
	}
	g.datasets = slices.SortedFunc(maps.Keys(g.known), api.Dataset.Compare)
	for _, d := range g.datasets {
		if d.Kind == PatternDataset {
			g.matches[d] = g.topicsOf(d)
		}
	}
	for _, w := range all {
		for _, d := range g.Inputs(w) {
			g.readers[d] = append(g.readers[d], w)
		}
	}
	return g
}

func (g *Graph) topicsOf(pattern api.Dataset) (topics []api.Dataset) {
	whole, err := regexp.Compile("^(?:" + pattern.Name + ")$")
	if err != nil {
		return nil // the connector refuses it
	}
	for _, d := range g.datasets {
		if d.Kind == api.TopicDataset && d.Connection == pattern.Connection && whole.MatchString(d.Name) {
			topics = append(topics, d)
		}
	}
	return topics
}

// Datasets returns all datasets, in order. The caller must not change the result, nor that of Writers or Readers.
func (g *Graph) Datasets() []api.Dataset { return g.datasets }

// Writers returns the outputs that write a dataset.
func (g *Graph) Writers(d api.Dataset) []Writer { return g.writers[d] }

// Readers returns the outputs that are computed directly from a dataset.
func (g *Graph) Readers(d api.Dataset) []Writer { return g.readers[d] }

// Inputs returns the datasets that an output reads, with the topics that match its topic patterns.
func (g *Graph) Inputs(w Writer) (all []api.Dataset) {
	for _, in := range w.Output.Inputs {
		all = append(append(all, in.Dataset), g.matches[in.Dataset]...)
	}
	slices.SortFunc(all, api.Dataset.Compare)
	return slices.Compact(all)
}

// Upstream returns the datasets that some are computed from, directly or not, the nearest first. It has one of these
// themselves only if that is upstream of one.
func (g *Graph) Upstream(of ...api.Dataset) []api.Dataset {
	return reach(of, func(d api.Dataset) (next []api.Dataset) {
		for _, w := range g.writers[d] {
			next = append(next, g.Inputs(w)...)
		}
		return next
	})
}

// Downstream is like Upstream, for the datasets that are computed from some.
func (g *Graph) Downstream(of ...api.Dataset) []api.Dataset {
	return reach(of, func(d api.Dataset) (next []api.Dataset) {
		for _, w := range g.readers[d] {
			next = append(next, w.Output.Dataset)
		}
		return next
	})
}

func reach(from []api.Dataset, next func(api.Dataset) []api.Dataset) []api.Dataset {
	all, seen := slices.Clone(from), map[api.Dataset]bool{}
	for i := 0; i < len(all); i++ {
		for _, d := range next(all[i]) {
			if !seen[d] {
				all, seen[d] = append(all, d), true
			}
		}
	}
	return all[len(from):]
}

// Resolve returns the dataset that somebody means by a name: any spelling of a table, kind:name, or a name without its
// kind, database or connection if only one dataset has it. Its error names the nearest dataset.
func (g *Graph) Resolve(text string) (api.Dataset, error) {
	found := g.lookup(text)
	if len(found) == 1 {
		return found[0], nil
	}
	if len(found) > 1 {
		return api.Dataset{}, fmt.Errorf("%s may be %s: write one of these", text, strings.Join(texts(found), " or "))
	}
	if nearest := g.nearest(text); nearest != "" {
		return api.Dataset{}, fmt.Errorf("there is no dataset %s: did you mean %s?", publicURL(text), nearest)
	}
	return api.Dataset{}, fmt.Errorf("there is no dataset %s: run weir lineage to list the datasets", publicURL(text))
}

// OutputsOfJob returns what the job of a name writes, without its dead-letter queue. It returns nil if the name may
// also mean a dataset.
func (g *Graph) OutputsOfJob(name string) []api.Dataset {
	if name == "" || len(g.lookup(name)) > 0 {
		return nil
	}
	var renamed []api.Dataset
	for _, d := range g.datasets {
		for _, w := range g.writers[d] {
			switch r := w.Resource; {
			case r.Kind != api.JobResource:
			case r.Name == name:
				return Written(r, nil)
			case r.Alias == name:
				renamed = Written(r, nil)
			}
		}
	}
	return renamed
}

// nearest returns the dataset that a wrong name most likely means, or "".
func (g *Graph) nearest(text string) string {
	names := map[string]string{}
	for _, d := range slices.Backward(g.datasets) {
		for _, name := range append(shortNames(d), d.String()) {
			names[name] = d.String()
		}
	}
	return names[dataflow.Nearest(Parse(text).String(), slices.Sorted(maps.Keys(names)))]
}

// lookup returns the datasets that a name may mean.
func (g *Graph) lookup(text string) (found []api.Dataset) {
	if d := Parse(text); g.known[d] {
		return []api.Dataset{d}
	}
	for _, d := range g.datasets {
		if slices.ContainsFunc(shortNames(d), func(name string) bool { return strings.EqualFold(name, text) }) {
			found = append(found, d)
		}
	}
	return found
}

func shortNames(d api.Dataset) []string {
	if d.Kind == api.TableDataset && !strings.Contains(d.Name, "/") {
		return []string{d.Name[strings.LastIndexByte(d.Name, '.')+1:]}
	}
	return []string{d.Name, d.Kind + ":" + d.Name, strings.TrimPrefix(d.String(), d.Kind+":")}
}

func texts(datasets []api.Dataset) (all []string) {
	for _, d := range datasets {
		all = append(all, d.String())
	}
	return all
}
