package report

import (
	_ "embed" // the page
	"fmt"
	"html/template"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/ontime"
)

//go:embed page.html
var page string

var tmpl = template.Must(template.New("page").Parse(page))

// A sheet is what the page shows.
type sheet struct {
	Title, Lead string
	Machine     bench.Machine
	Commit      string
	Date        string
	Rates       *rates
	Delays      *delays
	Runs        *runs
	Facts       []fact
}

type fact struct{ Name, Value string }

// An axis has its marks at a part of the width each, in percent.
type axis struct{ Marks []mark }

type mark struct{ X, Text, Anchor string }

// marked is a mark whose text keeps within the chart.
func marked(part float64, text string) mark {
	switch {
	case part < 0.03:
		return mark{percent(part), text, "start"}
	case part > 0.97:
		return mark{percent(part), text, "end"}
	}
	return mark{percent(part), text, "middle"}
}

func percent(part float64) string {
	return strconv.FormatFloat(100*min(1, max(0, part)), 'f', 2, 64) + "%"
}

// A scale gives numbers their place between two others, by their magnitude.
type scale struct{ from, to float64 }

func (s scale) at(v float64) float64 {
	return (math.Log(max(v, s.from)) - math.Log(s.from)) / (math.Log(s.to) - math.Log(s.from))
}

// powers makes an axis with a mark at each power of ten.
func (s scale) powers(text func(float64) string) (a axis) {
	for v := math.Pow(10, math.Ceil(math.Log10(s.from)-1e-9)); v <= s.to*1.0001; v *= 10 {
		a.Marks = append(a.Marks, marked(s.at(v), text(v)))
	}
	return a
}

// round widens a scale to powers of ten, or to half of one.
func round(from, to float64) scale {
	low := math.Pow(10, math.Floor(math.Log10(from)))
	if from >= 3*low {
		low *= 3
	}
	high := math.Pow(10, math.Ceil(math.Log10(to)))
	if to <= high/3 {
		high /= 3
	}
	return scale{low, high}
}

// rates are events per CPU second, by query.
type rates struct {
	axis
	Peers []dot // that have a figure in any row
	Wide  bool  // names are long
	Rows  []rate
}

type rate struct {
	Name, Value, X string
	Peers          []dot
	BestX, Times   string // of the fastest peer; empty without one
}

// A dot is a figure of a peer. Look is the number of the peer.
type dot struct {
	Name, Value, X string
	Look           int
}

// A figure is what a workload did.
type figure struct {
	name   string
	perCPU float64
	usage  bench.Usage
}

func ratesOf(all []figure, peers []bench.Peer) *rates {
	least, most := math.Inf(1), 0.0
	for _, f := range all {
		least, most = min(least, f.perCPU), max(most, f.perCPU)
		for _, peer := range peers {
			if p := peer.PerCPU[f.name]; p > 0 {
				least, most = min(least, p), max(most, p)
			}
		}
	}
	if !(least > 0) || math.IsInf(least, 1) {
		return nil
	}
	s := round(least*0.9, most*1.1)
	r := &rates{axis: s.powers(count)}
	for i, peer := range peers {
		if slices.ContainsFunc(all, func(f figure) bool { return peer.PerCPU[f.name] > 0 }) {
			r.Peers = append(r.Peers, dot{Name: peer.Name, Look: i})
		}
	}
	for _, f := range all {
		row, best := rate{Name: f.name, Value: count(f.perCPU), X: percent(s.at(f.perCPU))}, 0.0
		for i, peer := range peers {
			if p := peer.PerCPU[f.name]; p > 0 {
				row.Peers, best = append(row.Peers, dot{peer.Name, count(p), percent(s.at(p)), i}), max(best, p)
			}
		}
		if best > 0 {
			row.BestX, row.Times = percent(s.at(best)), fmt.Sprintf("%.1f×", f.perCPU/best)
		}
		r.Rows, r.Wide = append(r.Rows, row), r.Wide || len(f.name) > longName
	}
	return r
}

// count writes a number in three digits or so.
func count(v float64) string {
	switch {
	case v >= 1e6:
		return short(v/1e6) + " M"
	case v >= 1e3:
		return short(v/1e3) + " K"
	}
	return short(v)
}

func short(v float64) string {
	if v >= 9.95 || v == math.Trunc(v) {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'f', 1, 64)
}

func millis(v float64) string {
	switch {
	case v >= 1000:
		return short(v/1000) + " s"
	case v < 1:
		return short(math.Round(v*1000)) + " µs"
	}
	return short(v) + " ms"
}

// delays are histograms of times that stand below each other.
type delays struct {
	axis
	Bars bool // there are some
	Rows []delay
}

type delay struct {
	Name  string
	Main  bool
	Count int64
	Bars  []bar
	Parts []part
}

// A part is a percentile; one with an anchor for its text is marked in the chart.
type part struct{ Name, Value, X, Anchor, Shift string }

// A bar has its place and size in percent.
type bar struct{ X, W, Y, H, Text string }

// A series is a summary with its name; main is the one that the others stand beside.
type series struct {
	name string
	main bool
	*ontime.Summary
}

func delaysOf(all ...series) *delays {
	s := scale{math.Inf(1), 0}
	for _, d := range all {
		if d.Summary != nil && d.Count > 0 {
			s.from, s.to = min(s.from, max(d.P50/5, 0.01)), max(s.to, d.Max*1.1)
		}
	}
	if s.to == 0 {
		return nil
	}
	s = round(s.from, max(s.to, 2*s.from))
	out := &delays{axis: s.powers(millis)}
	for _, d := range all {
		if d.Summary == nil || d.Count == 0 {
			continue
		}
		row := delay{Name: d.name, Main: d.main, Count: d.Count}
		most := int64(0)
		for _, b := range d.Bars {
			most = max(most, b.Count)
		}
		from := 0.0
		for _, b := range d.Bars {
			if b.Count > 0 && b.UpTo > s.from {
				h := 0.04 + 0.96*math.Log1p(float64(b.Count))/math.Log1p(float64(most))
				x, end := s.at(max(from, b.UpTo/1.2)), s.at(b.UpTo)
				row.Bars = append(row.Bars, bar{percent(x), percent(end - x), percent(1 - h), percent(h), fmt.Sprintf("%d up to %s", b.Count, millis(b.UpTo))})
			}
			from = b.UpTo
		}
		for _, p := range []struct {
			name, anchor, shift string
			at                  float64
		}{{"p50", "middle", "0", d.P50}, {"p99", "end", "-2", d.P99}, {"p99.9", "start", "2", d.P999}, {"max", "", "", d.Max}} {
			row.Parts = append(row.Parts, part{Name: p.name, Value: millis(p.at), X: percent(s.at(p.at)), Anchor: p.anchor, Shift: p.shift})
		}
		if s.at(d.P99)-s.at(d.P50) < 0.07 { // no room for the name of both
			row.Parts[0].Anchor = ""
		}
		out.Rows, out.Bars = append(out.Rows, row), out.Bars || len(row.Bars) > 0
	}
	return out
}

// runs are the checkpoints of runs, by the time since each began.
type runs struct {
	axis
	Tall bool // there is one run alone
	Wide bool // names are long
	Rows []run
}

type run struct {
	Name, Value string
	End         string // of the run
	Bars        []bar
}

func runsOf(all []figure) *runs {
	end, slow := 0.0, 0.0
	for _, f := range all {
		end = max(end, f.usage.Seconds)
		for _, c := range f.usage.Checkpoints.Each {
			slow = max(slow, c.Took)
		}
	}
	if slow == 0 || end == 0 {
		return nil
	}
	out := &runs{Tall: len(all) == 1}
	step := math.Pow(10, math.Floor(math.Log10(end)))
	for end/step < 3 {
		step /= 2
	}
	for v := 0.0; v <= end*1.0001; v += step {
		out.Marks = append(out.Marks, marked(v/end, strconv.FormatFloat(v, 'g', 3, 64)+" s"))
	}
	for _, f := range all {
		c := f.usage.Checkpoints
		row := run{Name: f.name, End: percent(f.usage.Seconds / end)}
		most := 0.0
		for _, each := range c.Each {
			y, h := 0.3, 0.4 // of several runs their length says enough
			if out.Tall {
				h = 0.05 + 0.95*each.Took/slow
				y = 1 - h
			}
			row.Bars = append(row.Bars, bar{percent(each.At / end), percent(each.Took / 1000 / end), percent(y), percent(h),
				fmt.Sprintf("after %.1f s: took %s, %s uploaded", each.At, millis(each.Took), size(each.Bytes))})
			most = max(most, each.Took)
		}
		if row.Value = fmt.Sprintf("%d, longest %s", c.Count, millis(most)); most == 0 {
			row.Value = strconv.Itoa(c.Count)
		}
		out.Rows, out.Wide = append(out.Rows, row), out.Wide || len(f.name) > longName
	}
	return out
}

// longName is how many letters a name has at most that stands in a narrow column.
const longName = 6

func size(bytes int64) string {
	if bytes >= 1<<20 {
		return short(float64(bytes)/(1<<20)) + " MiB"
	}
	return short(math.Ceil(float64(bytes)/(1<<10))) + " KiB"
}

func write(w io.Writer, s sheet, at time.Time) error {
	s.Date = at.Format("2 January 2006, 15:04")
	return tmpl.Execute(w, s)
}

// Nexmark writes the page of runs of Nexmark's queries, beside what peers did, and with the delays of
// short windows unless those are nil.
func Nexmark(w io.Writer, at time.Time, all []bench.NexmarkResult, windows *bench.LatencyResult) error {
	peers, err := bench.NexmarkPeers()
	if err != nil || len(all) == 0 {
		return err
	}
	for i := range peers {
		peers[i].Name += ", measured apart"
	}
	var figures []figure
	batch := bench.Peer{PerCPU: map[string]float64{}}
	for _, r := range all {
		figures = append(figures, figure{r.Query, r.PerCPU, r.Usage})
		if d := r.DuckDB; d != nil && d.CPUSeconds > 0 {
			batch.Name, batch.PerCPU[r.Query] = "DuckDB "+d.Version+", one batch in this run", float64(r.Events)/d.CPUSeconds
		}
	}
	first := all[0]
	s := sheet{
		Title: "Nexmark", Lead: fmt.Sprintf("%s events of an auction site, %d subtasks of each operator, exactly once.", count(float64(first.Events)), first.Parallelism),
		Machine: first.Machine, Commit: first.Commit, Rates: ratesOf(figures, append(peers, batch)), Runs: runsOf(figures), Facts: facts(first.Settings),
	}
	if windows != nil {
		s.Delays = windowDelays("q5, from a window's end to its result", *windows)
		s.Facts = append(s.Facts, fact{"delays", fmt.Sprintf("windows of %s every %s, %s events a second for %s",
			windows.Settings["window"], windows.Settings["slide"], count(windows.PerSecond), windows.Settings["duration"])})
	}
	return write(w, s, at)
}

// MainJob writes the page of runs of the main job's workloads.
func MainJob(w io.Writer, at time.Time, all []bench.MainJobResult) error {
	if len(all) == 0 {
		return nil
	}
	var figures []figure
	var times []series
	for _, r := range all {
		figures = append(figures, figure{r.Workload, r.PerCPU, r.Usage})
		if l := r.Latency; l != nil {
			times = append(times, series{"from send to arrival", true, &ontime.Summary{Count: l.Received, P50: l.P50, P99: l.P99, P999: l.P999, Max: l.Max}})
		}
		if l := r.Floor; l != nil {
			times = append(times, series{"the same without the job", false, &ontime.Summary{Count: l.Received, P50: l.P50, P99: l.P99, P999: l.P999, Max: l.Max}})
		}
	}
	first := all[0]
	return write(w, sheet{
		Title: "Records through keyed actors", Lead: fmt.Sprintf("%s records, %d subtasks of each operator.", count(float64(first.Events)), first.Parallelism),
		Machine: first.Machine, Commit: first.Commit, Rates: ratesOf(figures, nil), Delays: delaysOf(times...), Runs: runsOf(figures), Facts: facts(first.Settings),
	}, at)
}

// Latency writes the page of a run of short windows or many timers.
func Latency(w io.Writer, at time.Time, r bench.LatencyResult) error {
	what, lead := "from a window's end to its result", "Nexmark's q5: the auctions with the most bids, in short windows."
	if r.Settings["timers"] != "" {
		what, lead = "from the time of a timer to its result", "Timers that are all due at once."
	}
	return write(w, sheet{
		Title: "Latency", Lead: fmt.Sprintf("%s %s events a second, each at its time, whatever becomes of those before.", lead, count(r.PerSecond)),
		Machine: r.Machine, Commit: r.Commit, Facts: facts(r.Settings), Runs: runsOf([]figure{{r.Query, 0, r.Usage}}),
		Delays: windowDelays(what, r),
	}, at)
}

// windowDelays are those of a run, of which what are the main ones.
func windowDelays(what string, r bench.LatencyResult) *delays {
	return delaysOf(series{what, true, &r.Latency}, series{"a barrier, from the last source to the sink", false, &r.Barriers},
		series{"hiccups of the machine beside the job", false, r.Beside}, series{"hiccups of the machine before it", false, r.Idle})
}

// facts are settings in the order of their names.
func facts(settings map[string]string) (all []fact) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		all = append(all, fact{strings.ReplaceAll(name, "_", " "), settings[name]})
	}
	return all
}
