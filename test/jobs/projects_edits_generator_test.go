package jobs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// draftColumns returns columns that are written as NAME:TYPE.
func draftColumns(list string) (all []draftColumn) {
	for text := range strings.FieldsSeq(list) {
		name, cast, _ := strings.Cut(text, ":")
		all = append(all, draftColumn{id: name, name: name, cast: cast})
	}
	return all
}

// firstDraft returns a project with a flow, a mirror, three layers of views and a keyed sink. It has no lookup, whose
// first records would race with the mirror.
func firstDraft(r *rand.Rand) *draft {
	p := &draft{
		jobs: map[string]draftJob{}, options: map[string]string{}, errors: pick(r, "", "", "delta", "drop"),
		orders: draftColumns("id:BIGINT shop:BIGINT qty:INT price:INT tag:STRING era:BIGINT w:BIGINT"),
		shops:  draftColumns("shop:BIGINT w:BIGINT staff:INT town:STRING"),
	}
	add := func(kind datasetKind, name, job, input, items string) *dataset {
		d := &dataset{kind: kind, name: name, job: job, input: input, tree: selectOf(strings.Fields(items)...)}
		d.id = name[strings.Index(name, ".")+1:]
		p.datasets, p.jobs[job] = append(p.datasets, d), draftJob{job, job, "first"}
		return d
	}
	const plain, totals = "id shop qty price w", "shop n=count(*) amount=sum(i.qty) w=sum(i.w)"
	mirror := add(mirrorDataset, "mirror.shops", "mirror", shopsTopic, "w")
	mirror.id, mirror.star = "mirror", true
	add(flowDataset, "bronze.landed", "landing", ordersTopic, plain)
	add(viewDataset, "bronze.events", "bronze", ordersTopic, plain)
	switch r.IntN(8) {
	case 0:
		add(viewDataset, "bronze.windows", "bronze", ordersWindow, totals+" window_start")
	case 1:
		located := add(viewDataset, "bronze.located", "bronze", ordersTopic, plain+" town=s.town")
		located.join, located.partner = pick(r, "JOIN", "LEFT JOIN"), pick(r, "mirror", shopsTopic)
	case 2:
		add(upsertDataset, "bronze.recent", "bronze", ordersTopic, pick(r, "id qty w", totals))
	case 3:
		add(appendDataset, "bronze.copies", "copying", ordersTopic, "id qty w")
	case 4:
		add(viewDataset, "bronze.stores", "bronze", shopsTopic, "shop staff town w")
	default:
		add(viewDataset, "bronze.counts", "bronze", pick(r, ordersTopic, ordersTopic, "events"), totals)
	}
	sales := add(viewDataset, "silver.sales", "silver", pick(r, "events", "events", "landed"), plain+" town=s.town")
	sales.join = pick(r, "", "JOIN", "LEFT JOIN")
	if sales.join != "" {
		sales.partner = "mirror"
	}
	sales.star, sales.stream = sales.input == "events" && r.IntN(5) == 0, sales.input == "landed" && r.IntN(2) == 0
	add(viewDataset, "gold.totals", "gold", "sales", totals)
	add(sinkDataset, "online", pick(r, "gold", "silver"), "sales", pick(r, totals, "id qty town w"))
	p.prune()
	return p
}

// An edit is one step of a history.
type edit struct {
	kind   string
	draft  *draft
	expire bool // retention deletes records before the apply
	back   int  // the number of the edit whose files come back, for the kind go-back
}

// An editor draws a history. Each change works on its draft, and reports whether it was applicable.
type editor struct {
	*draft
	r       *rand.Rand
	history []edit
	names   int
	back    int
}

// editKinds has the mutations of queries and sources, and the changes of a project that are in neither.
var editKinds = []struct {
	name   string
	weight int
	change func(*editor) bool
}{
	{"query", 28, (*editor).mutateQueries},
	{"source", 6, (*editor).mutateSource},
	{"add-view", 2, (*editor).addView},
	{"remove-view", 1, (*editor).removeView},
	{"rename-view", 2, (*editor).renameView},
	{"rename-job", 1, (*editor).renameJob},
	{"rename-file", 1, (*editor).renameFile},
	{"split", 2, (*editor).split},
	{"merge", 2, (*editor).merge},
	{"fail-now", 1, func(e *editor) bool { return e.setTrap(marker(len(e.history)-1, lastMarker)) }},
	{"fail-later", 1, func(e *editor) bool { return e.setTrap(marker(len(e.history)+1, poisonMarker)) }},
	{"database", 2, (*editor).changeDatabase},
	{"go-back", 3, (*editor).goBack},
}

const editsPerHistory = 10

// randomEdits returns the first draft of a seed and its edits. off names kinds that are left out, and binds reports
// whether the queries of a draft are correct.
func randomEdits(seed uint64, off []string, binds func(*draft) bool) []edit {
	e := &editor{r: rand.New(rand.NewPCG(seed, 6))}
	e.draft = firstDraft(e.r)
	e.datasets = e.where(func(d *dataset) bool { return d.kind != sinkDataset || !slices.Contains(off, "sinks") })
	retention := !slices.Contains(off, "retention")
	e.history = []edit{{kind: "create", draft: e.draft, expire: e.r.IntN(10) == 0 && retention}}
	var kinds []int
	for i, k := range editKinds {
		if !slices.Contains(off, k.name) {
			kinds = append(kinds, slices.Repeat([]int{i}, k.weight)...)
		}
	}
	for len(e.history) <= editsPerHistory {
		last, kind := e.history[len(e.history)-1], editKinds[pick(e.r, kinds...)]
		if last.isFailing() {
			kind.name, kind.change = "fix", (*editor).fix
		}
		before := last.draft.clone().files(draftSite{})
		for range 20 {
			e.draft = last.draft.clone()
			if !kind.change(e) {
				continue
			}
			e.prune()
			looksUp := slices.ContainsFunc(e.datasets, func(d *dataset) bool { return d.partner == shopsLookup })
			if looksUp && slices.Contains(off, "lookups") {
				continue
			}
			if e.isValid() && !maps.Equal(e.files(draftSite{}), before) && binds(e.draft) {
				e.history = append(e.history, edit{kind.name, e.draft, e.r.IntN(3) == 0 && retention, e.back})
				break
			}
		}
	}
	return e.history
}

func (e edit) isFailing() bool { return strings.HasPrefix(e.kind, "fail-") }

func (e *editor) newName(prefix string) string {
	e.names++
	return fmt.Sprint(prefix, e.names)
}

func (e *editor) someView() *dataset {
	return pick(e.r, e.where(func(d *dataset) bool { return d.kind == viewDataset })...)
}

// mutateQueries makes up to three mutations. It prefers the readers of topics, because retention concerns those.
func (e *editor) mutateQueries() bool {
	candidates := slices.Concat(e.datasets[1:], e.where(e.readsTopic)[1:])
	d := pick(e.r, candidates...)
	for range 1 + e.r.IntN(3) {
		// Most mutations do not apply to a given query, and would otherwise take the others with them.
		before, at := e.clone(), slices.Index(e.datasets, d)
		if (mutator{e, d}).mutate() {
			e.prune()
		} else {
			e.draft = before
		}
		d = e.datasets[pick(e.r, at, at, 1+e.r.IntN(len(e.datasets)-1))]
	}
	return true
}

// orderOptions are those that mutations turn on and off. The oracle knows what the first two mean.
var orderOptions = [][2]string{
	{ignoreParseErrors, "true"}, {failOnMissingField, "true"},
	{"scan.topic-partition-discovery.interval", "10 s"}, {"scan.startup.mode", "earliest-offset"},
}

const ignoreParseErrors, failOnMissingField = "json.ignore-parse-errors", "json.fail-on-missing-field"

// mutateSource changes an option of the topic orders, a declared column, or the policy for bad records.
func (e *editor) mutateSource() bool {
	c := &e.orders[2+e.r.IntN(3)]
	switch option := pick(e.r, orderOptions...); e.r.IntN(8) {
	case 0, 1:
		c.cast = pick(e.r, "INT", "BIGINT", "DOUBLE")
		return !isText(c.name)
	case 2:
		c = &e.orders[len(e.orders)-1]
		c.required = !c.required
		return e.errors != ""
	case 3:
		was := e.errors
		e.errors = pick(e.r, "delta", "drop")
		return was != ""
	default:
		if e.options[option[0]] != "" {
			delete(e.options, option[0])
		} else {
			e.options[option[0]] = option[1]
		}
		return e.options[ignoreParseErrors] == "" || e.options[failOnMissingField] == ""
	}
}

func (e *editor) addView() bool {
	in, id := pick(e.r, e.datasets...), e.newName("v")
	d := &dataset{kind: viewDataset, id: id, name: "gold." + id, job: e.someView().job, input: in.id}
	d.tree = selectOf(strings.Fields(pick(e.r,
		"shop qty amount w", "shop n=count(*) most=max(i.qty) w=sum(i.w)", "n=count(*) w=sum(i.w)"))...)
	if in.kind != viewDataset && in.kind != flowDataset {
		d.input = ordersTopic
	}
	e.datasets = append(e.datasets, d)
	e.prune()
	return e.r.IntN(2) == 0 || mutator{e, d}.mutateFrom()
}

func (e *editor) removeView() bool {
	removed := e.someView()
	e.datasets = e.where(func(d *dataset) bool { return d != removed })
	return len(e.readers(removed)) == 0
}

// renameView must declare the rename only if the query changes too.
func (e *editor) renameView() bool {
	d := e.someView()
	was := d.name
	d.name = e.newName(pick(e.r, "silver.v", "gold.v"))
	if e.r.IntN(2) == 0 {
		e.renamed[d.name] = was
		return e.r.IntN(2) == 0 || mutator{e, d}.mutate()
	}
	return true
}

func (e *editor) renameJob() bool {
	id, name := pick(e.r, e.datasets[1:]...).job, e.newName("job")
	if e.r.IntN(3) == 0 {
		e.renamed[name] = e.jobs[id].name
	}
	e.jobs[id] = draftJob{name, name, e.jobs[id].comment}
	return true
}

func (e *editor) renameFile() bool {
	id := pick(e.r, e.datasets[1:]...).job
	e.jobs[id] = draftJob{e.jobs[id].name, e.newName("more/file"), pick(e.r, "first", "moved")}
	return true
}

// canMove reports whether a dataset may go to another job. An INSERT that appends would write its rows again.
func (d *dataset) canMove() bool { return d.kind > appendDataset }

func (e *editor) split() bool {
	d, name := pick(e.r, e.where((*dataset).canMove)...), e.newName("job")
	was := d.job
	d.job, e.jobs[name] = name, draftJob{name, name, "split"}
	return slices.ContainsFunc(e.datasets, func(d *dataset) bool { return d.job == was })
}

func (e *editor) merge() bool {
	from, to := pick(e.r, e.where((*dataset).canMove)...).job, e.someView().job
	for _, d := range e.where(func(d *dataset) bool { return d.job == from }) {
		d.job = to
	}
	return true
}

// setTrap lets a view divide by zero at a marker.
func (e *editor) setTrap(marker int64) bool {
	d := e.someView()
	d.trap = marker
	return e.errors == "" && len(e.history) < editsPerHistory && e.origin(d) != shopsTopic &&
		!slices.ContainsFunc(e.chain(d)[1:], (*dataset).isGrouped)
}

func (e *editor) fix() bool {
	d := e.where(func(d *dataset) bool { return d.trap != 0 })[0]
	d.trap = 0
	return e.r.IntN(3) == 0 || mutator{e, d}.mutate()
}

// changeDatabase alters the table shops, and adapts the queries that use it. Its first three columns stay.
func (e *editor) changeDatabase() bool {
	i := 3 + e.r.IntN(len(e.shops)-3)
	switch c := &e.shops[i]; e.r.IntN(4) {
	case 0:
		e.shops = slices.Delete(e.shops, i, i+1)
		return len(e.shops) > 3
	case 1:
		was := c.name
		c.name = e.newName(was[:1])
		e.renameColumn(shopsTopic, was, c.name)
	case 2:
		c.cast = strings.NewReplacer("BIGINT", "DOUBLE", "INT", "BIGINT").Replace(c.cast)
	default:
		added := draftColumns(pick(e.r, e.newName("n")+":INT", e.newName("t")+":STRING"))[0]
		e.shops = append(e.shops, added)
		for _, d := range e.where(func(d *dataset) bool { return d.join != "" }) {
			e.addItem(d, e.reference(d, "s."+added.name), e.newName(added.name[:1]))
		}
	}
	return true
}

// goBack returns to one of the last three drafts, if that worked and fits today's database.
func (e *editor) goBack() bool {
	e.back = max(0, len(e.history)-pick(e.r, 2, 2, 3, 4))
	shops, earlier := e.shops, e.history[e.back]
	e.draft = earlier.draft.clone()
	return !earlier.isFailing() && slices.Equal(shops, e.shops)
}
