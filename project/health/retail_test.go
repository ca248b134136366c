package health

import (
	"compress/gzip"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// This file replays a year of real orders, the UCI data set "Online Retail", with a simulated clock. It stands for this
// project, whose job takes a checkpoint every minute and skips those without rows:
//
//	topic:orders, 4 partitions  ->  silver.orders, with EXPECT (quantity > 0) and EXPECT (unit_price > 0)
//
// Records are JSON objects that leave out what is null.

var retailColumns = []string{
	"line", "invoice_no", "stock_code", "description", "quantity", "invoice_date", "unit_price", "customer_id", "country",
}

var retailExpectations = map[string]string{"quantity": "sold", "unit_price": "priced"}

const (
	ordersTopic, ordersView = "topic:orders", "silver.orders"
	retailPartitions        = 4
)

// An order is a line of an invoice, as far as a job would count it. The sets have a bit for each of retailColumns.
type order struct {
	partition             int
	absent, null, invalid uint16
	extra                 string // a field that is not declared
	trouble               Kind   // DeadRecords, RescuedRecords or LateRecords
}

type checkpoint struct {
	at     time.Time
	orders []order
}

// readRetail returns the checkpoints with rows, for records that are partitioned by a column.
func readRetail(t *testing.T, key string, interval time.Duration) (all []checkpoint) {
	f, err := os.Open(testenv.RetailData(t))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unpacked, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	lines, err := csv.NewReader(unpacked).ReadAll()
	if err != nil || !slices.Equal(lines[0], retailColumns) {
		t.Fatalf("the file is not the retail data: %v", err)
	}
	london, err := time.LoadLocation("Europe/London")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines[1:] {
		at, err := time.ParseInLocation("2006-01-02 15:04", line[5][:10]+" "+line[5][11:16], london)
		if err != nil {
			t.Fatal(err)
		}
		o := order{partition: int(crc32.ChecksumIEEE([]byte(line[slices.Index(retailColumns, key)])) % retailPartitions)}
		for i, text := range line {
			number, _ := strconv.ParseFloat(text, 64)
			if text == "" {
				o.absent |= 1 << i
			} else if retailExpectations[retailColumns[i]] != "" && number <= 0 {
				o.invalid |= 1 << i
			}
		}
		if at = at.UTC().Truncate(interval); len(all) == 0 || at.After(all[len(all)-1].at) {
			all = append(all, checkpoint{at: at})
		}
		all[len(all)-1].orders = append(all[len(all)-1].orders, o)
	}
	return all
}

// A shop has the watches of the project.
type shop struct{ Topic, View Watch }

func (s *shop) clone(t *testing.T) *shop {
	text, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	other := new(shop)
	if err := json.Unmarshal(text, other); err != nil {
		t.Fatal(err)
	}
	return other
}

// add counts as a job does that gets the records of a checkpoint in one batch, of which it samples two.
func (s *shop) add(c checkpoint, random *rand.Rand) {
	in := Window{Rows: int64(len(c.orders)), Shares: map[Check]Count{}, Partitions: map[string]int64{}, Fields: map[string]int64{}}
	out := Window{Shares: map[Check]Count{}}
	count := func(w Window, check Check, bad bool) {
		n := w.Shares[check]
		if n.Total++; bad {
			n.Bad++
		}
		w.Shares[check] = n
	}
	var nulls, violations [16]int64
	for _, o := range c.orders {
		in.Partitions[strconv.Itoa(o.partition)]++
		count(in, DeadRecords.Of(""), o.trouble == DeadRecords)
		count(in, RescuedRecords.Of(""), o.trouble == RescuedRecords)
		if o.trouble == DeadRecords {
			continue
		}
		if count(out, LateRecords.Of(""), o.trouble == LateRecords); o.trouble == LateRecords {
			continue
		}
		out.Rows++
		for i := range retailColumns {
			nulls[i] += int64((o.absent | o.null) >> i & 1)
			violations[i] += int64((o.absent | o.null | o.invalid) >> i & 1)
		}
	}
	for i, name := range retailColumns {
		out.Shares[Nulls.Of(name)] = Count{nulls[i], out.Rows}
		if e := retailExpectations[name]; e != "" {
			out.Shares[Expectation.Of(e)] = Count{violations[i], out.Rows}
		}
	}
	for _, k := range random.Perm(len(c.orders))[:min(2, len(c.orders))] {
		in.Sampled++
		for i, name := range retailColumns {
			in.Fields[name] += int64(^c.orders[k].absent >> i & 1)
		}
		if extra := c.orders[k].extra; extra != "" {
			in.Fields[extra]++
		}
	}
	s.Topic.Add(c.at, in)
	s.View.Add(c.at, out)
}

// findings returns the open findings at a time.
func (s *shop) findings(now time.Time) [][]Signal {
	var all []Signal
	for dataset, w := range map[string]*Watch{ordersTopic: &s.Topic, ordersView: &s.View} {
		w.Advance(now)
		for _, signal := range w.Signals() {
			signal.Dataset = dataset
			switch kind, name := signal.Check.Split(); kind {
			case Nulls, FieldAppeared, FieldVanished:
				signal.Columns = []string{name}
			case Expectation:
				signal.Columns = slices.DeleteFunc(slices.Clone(retailColumns), func(c string) bool { return retailExpectations[c] != name })
			}
			all = append(all, signal)
		}
	}
	return Merge(all, func(c Column) []Column {
		if c.Dataset == ordersView {
			return []Column{{ordersTopic, c.Name}}
		}
		return nil
	})
}

// replay feeds checkpoints, and calls look after each and at each full hour between them. It stops if look says so.
func (s *shop) replay(all []checkpoint, random *rand.Rand, look func(now time.Time, fed int) (stop bool)) {
	for i, c := range all {
		for h := all[max(i-1, 0)].at.Truncate(time.Hour).Add(time.Hour); !h.After(c.at); h = h.Add(time.Hour) {
			if look(h, i) {
				return
			}
		}
		if s.add(c, random); look(c.at, i+1) {
			return
		}
	}
}

// A fault changes the orders of each checkpoint from its beginning on.
type fault struct {
	text   string
	named  []Check // the finding must be named after one of these
	change func(orders []order) []order
	daily  bool // it takes the history of days
}

func randomFault(r *rand.Rand, kind int) fault {
	// Most faults hit all records, as when there is one producer.
	part := []float64{1, 1, 0.9, 0.6}[r.IntN(4)]
	some := func(change func(*order)) func([]order) []order {
		return func(orders []order) []order {
			for i := range orders {
				if r.Float64() < part {
					change(&orders[i])
				}
			}
			return orders
		}
	}
	i := r.IntN(len(retailColumns))
	name, bit := retailColumns[i], uint16(1)<<i
	one := func(kind Kind, name string, change func(*order)) fault {
		return fault{text: fmt.Sprintf("%s in %.0f%%", kind.Of(name), 100*part), named: []Check{kind.Of(name)}, change: some(change)}
	}
	switch kind {
	case 0:
		name = []string{"quantity", "unit_price"}[r.IntN(2)]
		return one(Expectation, retailExpectations[name], func(o *order) { o.invalid |= 1 << slices.Index(retailColumns, name) })
	case 1:
		return one(Nulls, name, func(o *order) { o.null |= bit })
	case 2, 3: // the field is dropped or renamed, and its nulls or its new name may show first
		renamed := []string{"", name + "_v2"}[kind-2]
		f := one(FieldVanished, name, func(o *order) { o.absent, o.extra = o.absent|bit, renamed })
		f.text, f.named = f.text+" "+renamed, append(f.named, Nulls.Of(name), FieldAppeared.Of(renamed))
		return f
	case 4:
		return one(FieldAppeared, "coupon", func(o *order) { o.extra = "coupon" })
	case 5:
		silent := r.IntN(retailPartitions)
		check := PartitionSilent.Of(strconv.Itoa(silent))
		return fault{text: string(check), named: []Check{check}, change: func(orders []order) []order {
			return slices.DeleteFunc(orders, func(o order) bool { return o.partition == silent })
		}}
	case 6, 7, 8:
		trouble := []Kind{LateRecords, RescuedRecords, DeadRecords}[kind-6]
		return one(trouble, "", func(o *order) { o.trouble = trouble })
	}
	factor := []float64{0.05, 10}[r.IntN(2)]
	return fault{text: fmt.Sprint("volume times ", factor), named: []Check{Volume.Of("")}, daily: true, change: func(orders []order) []order {
		if factor > 1 {
			return slices.Repeat(orders, int(factor))
		}
		return slices.DeleteFunc(orders, func(order) bool { return r.Float64() > factor })
	}}
}

// isNamed plants a fault in the checkpoints that follow, and reports whether a finding names it in time: within ten
// checkpoints, or for the volume within three days that have orders. It also returns the findings of that moment.
func (s *shop) isNamed(f fault, following []checkpoint, random *rand.Rand) (named bool, findings int) {
	var changed []checkpoint
	days := map[int]bool{}
	for _, c := range following {
		if days[c.at.YearDay()] = true; f.daily && len(days) > 3 || !f.daily && len(changed) == 10 {
			break
		}
		if c.orders = f.change(slices.Clone(c.orders)); len(c.orders) > 0 {
			changed = append(changed, c)
		}
	}
	s.replay(changed, random, func(now time.Time, _ int) bool {
		all := s.findings(now)
		findings = len(all)
		named = slices.ContainsFunc(all, func(signals []Signal) bool { return slices.Contains(f.named, signals[0].Check) })
		return named
	})
	return named, findings
}

// replayRetail replays the year, and from its third week on plants 100 faults in copies of the shop. It returns how many
// of them were named, and the findings of the unchanged data.
func replayRetail(t *testing.T, all []checkpoint, seed uint64) (named, unchanged int) {
	const room = 400 // checkpoints after the last fault
	first := slices.IndexFunc(all, func(c checkpoint) bool { return c.at.After(all[0].at.AddDate(0, 0, 14)) })
	random, faults := rand.New(rand.NewPCG(seed, 87)), map[int]fault{}
	for len(faults) < 100 {
		i := first + random.IntN(len(all)-room-first)
		if faults[i].change == nil {
			faults[i] = randomFault(random, len(faults)%10)
		}
	}
	s, open, split := new(shop), map[Check]bool{}, 0
	s.replay(all, rand.New(rand.NewPCG(1, 1)), func(now time.Time, fed int) bool {
		was, findings := maps.Clone(open), s.findings(now)
		clear(open)
		for _, signals := range findings {
			if !slices.ContainsFunc(signals, func(s Signal) bool { return was[s.Check] }) {
				unchanged++
				t.Logf("unchanged data, %s: %+v", now.Format(time.DateTime), signals[0])
			}
			for _, signal := range signals {
				open[signal.Check] = true
			}
		}
		if f := faults[fed]; f.change != nil {
			delete(faults, fed)
			ok, n := s.clone(t).isNamed(f, all[fed:], random)
			if n > len(findings)+1 {
				split++
			}
			if ok {
				named++
			} else {
				t.Logf("missed at %s: %s", now.Format(time.DateTime), f.text)
			}
		}
		return false
	})
	t.Logf("%d checkpoints: %d of 100 faults named, %d as several findings; %d findings in the unchanged data",
		len(all), named, split, unchanged)
	return named, unchanged
}

func TestRetailYear(t *testing.T) {
	testenv.Part(t, "projects")
	all := readRetail(t, "stock_code", time.Minute)
	const seeds = 10
	total := 0
	for seed := range uint64(seeds) {
		named, unchanged := replayRetail(t, all, seed)
		if total += named; unchanged > 3 {
			t.Fatalf("the unchanged year has %d findings", unchanged)
		}
	}
	if total < 95*seeds {
		t.Errorf("%d of %d faults are named", total, 100*seeds)
	}
}

// With the invoice as the key, all records of a checkpoint are mostly in one partition, so a silent
// one takes longer than ten checkpoints to show.
func TestRetailYearInOtherProjects(t *testing.T) {
	testenv.Part(t, "projects")
	for key, interval := range map[string]time.Duration{"invoice_no": time.Minute, "stock_code": 10 * time.Minute} {
		named, unchanged := replayRetail(t, readRetail(t, key, interval), 0)
		if named < 80 || unchanged > 3 {
			t.Errorf("by %s, every %s: %d faults are named, and the year has %d findings", key, interval, named, unchanged)
		}
	}
}
