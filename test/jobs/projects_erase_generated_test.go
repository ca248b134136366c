package jobs

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/search"
)

// A canary with odd spellings is erased from a generated project. Then retention passes, and all is rebuilt. At both
// times, the canary's bytes are only where the report says, and the rows of everybody else equal DuckDB's.
// WEIR_VIEW_SEEDS=FROM-TO chooses the projects.
func TestEraseGeneratedProjects(t *testing.T) {
	testenv.QuickPart(t, "projects")
	for seed := range seeds(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := newCanaryProject(t, seed)
			p.apply("--yes")
			p.feed()
			p.compare("before the price changes")
			p.setPrices(250)
			p.feed()
			p.compare("before the erasure")
			if len(p.holders(canaryStreet)) == 0 {
				t.Fatal("before the erasure, the search finds nothing")
			}
			if p.expiresEarly {
				p.expireArchived()
			}

			rig.Check(t, json.Unmarshal([]byte(p.prod("erase", "person="+p.given, "--yes", "-o", "json")), &p.report))
			p.compare("after the erasure")
			p.checkFiles()
			p.checkReport()

			if p.expiresEarly && !p.archived { // nothing is left to rebuild from
				return
			}
			if p.archived {
				p.expireArchived()
			}
			p.prod(append([]string{"rebuild", "--yes"}, p.rebuildable()...)...)
			p.expire()
			p.rebuilt = true
			p.feed()
			p.compare("after the rebuild")
			p.checkFiles()
		})
	}
}

// Only the canary's own records have this street, so it shows copies that lack the identity.
const canaryStreet = "zzheron5d1c"

// A canaryOutput is a table of the database s, with its query for DuckDB.
type canaryOutput struct {
	batch   string
	columns []string // that are compared; nil for all
	totals  bool     // it may count erased records until it is rebuilt
	letters bool     // it is a dead-letter queue, to which a rebuild adds its letters again
}

// A canaryProject reads the topic n, whose field who is the identity. The field ref names a second party.
type canaryProject struct {
	*numbersProject
	t      *testing.T
	rand   *rand.Rand
	oracle *oracle

	ignores, archived, expiresEarly bool
	hasGuest                        bool     // a bad record names the canary in a field that is no identity
	second                          string   // "mask" or "columns"; "" if ref never names the canary
	given                           string   // in the request
	same, similar                   []string // the canary in JSON, and what is the canary only with ignore
	jobs                            []string
	outputs                         map[string]canaryOutput

	sent, price int
	report      api.Erasure
	rebuilt     bool
}

// The views over the topic. Each query is also DuckDB's.
var canaryShapes = map[string]string{
	"copy":      "SELECT id, who, ref, street FROM n WHERE amount > 5",
	"tidy":      "SELECT id, lower(trim(who)) AS who, upper(ref) AS ref, street FROM n",
	"nameless":  "SELECT id, street FROM n",
	"number":    "SELECT id, try_cast(who AS BIGINT) AS who, street FROM n WHERE who NOT LIKE '%.0'",
	"by_person": "SELECT lower(trim(who)) AS who, count(*) AS n, max(street) AS street FROM n GROUP BY lower(trim(who))",
	"by_ref":    "SELECT ref, count(*) AS n FROM n GROUP BY ref",
	"totals":    "SELECT amount > 20 AS large, sum(amount) AS amount FROM n GROUP BY amount > 20",
	"latest":    "SELECT who, id, street FROM n QUALIFY row_number() OVER (PARTITION BY who ORDER BY id DESC) = 1",
	"pairs":     "SELECT a.who, a.id, b.street FROM n a JOIN n b ON a.who = b.who AND a.item = b.item",
	"referred":  "SELECT a.id, b.id AS referrer, b.street FROM n a JOIN n b ON a.ref = b.who",
}

func newCanaryProject(t *testing.T, seed uint64) *canaryProject {
	r := rand.New(rand.NewPCG(seed, 87))
	p := &canaryProject{
		numbersProject: newNumbersProject(t), t: t, rand: r, oracle: newOracle(t), outputs: map[string]canaryOutput{},
		ignores: r.IntN(2) == 0, archived: r.IntN(4) > 0, expiresEarly: r.IntN(3) == 0,
		second: []string{"", "columns", "mask", "mask"}[r.IntN(4)], hasGuest: r.IntN(4) == 0,
	}
	p.given = "zzcanary7f3a@x.de"
	p.same = []string{`"zzcanary7f3a@x.de"`, `"\u007azcanary7f3a\u0040x.de"`}
	p.similar = []string{`"ZZCANARY7F3A@X.DE"`, `" zzcanary7f3a@x.de "`}
	if r.IntN(2) == 0 {
		p.given = "7041700931"
		p.same, p.similar = []string{`7041700931`, `"7041700931"`}, []string{`"007041700931"`, `"7041700931.0"`}
	}
	identity := map[string][]string{"columns": {"topic:n.who"}}
	if p.second != "" {
		identity[p.second] = append(identity[p.second], "topic:n.ref")
	}
	if p.ignores {
		identity["ignore"] = []string{"case", "blanks", "type"}
		p.given = strings.Trim(p.similar[r.IntN(2)], `"`)
	}
	p.writeJobs()
	if p.archived {
		p.jobs = append(p.jobs, "p-archive")
	}
	p.Edit("weir.yaml", "topics:", fmt.Sprintf("dialect: spark\narchive: %t\nexternal: [s.prices]\n"+
		"identities: {person: %s}\njobs: {%s: {checkpoint_interval: 200ms}}\ntopics:",
		p.archived, must(json.Marshal(identity))(t), strings.Join(p.jobs, ": {checkpoint_interval: 200ms}, ")))
	p.setPrices(100)
	p.oracle.exec("CREATE TABLE sent (id bigint, who text, ref text, street text, item text, amount bigint, " +
		"cents bigint, body text, masked_body text, is_json boolean, theirs boolean, names_them boolean)")
	t.Cleanup(func() {
		if t.Failed() {
			var report strings.Builder
			erase.Describe(&report, p.report)
			t.Logf("%s\n%v\n%s", rig.ReadFile(t, p.Path("weir.yaml")), slices.Sorted(maps.Keys(p.outputs)), &report)
		}
	})
	return p
}

// writeJobs chooses the outputs.
func (p *canaryProject) writeJobs() {
	sometimes := func() bool { return p.rand.IntN(2) == 0 }
	write := func(file, text string) {
		name, _, _ := strings.Cut(file, ".")
		p.Write(file, text)
		p.jobs = append(p.jobs, name)
	}
	view := func(name, query string, o canaryOutput) string {
		p.outputs[name] = o
		return fmt.Sprintf("CREATE MATERIALIZED VIEW s.%s AS %s;\n", name, query)
	}
	const topic = "WITH ('connector' = 'kafka', 'topic' = 'n'"
	const rejected = "SELECT body FROM records WHERE amount IS NULL"
	views := "SET 'errors' = 'delta'; SET 'errors.table' = 's.rejected';\nCREATE TABLE sent (id BIGINT, who STRING, " +
		"ref STRING, street STRING, item STRING, amount BIGINT, at AS PROCTIME()) " + topic + ");\n" +
		"CREATE TEMPORARY VIEW n AS SELECT * FROM sent WHERE amount > 0;\n" // so that all views reject a bad amount
	p.outputs["rejected"] = canaryOutput{batch: rejected, columns: []string{"record"}, letters: true}
	shapes := slices.Sorted(maps.Keys(canaryShapes))
	for _, i := range p.rand.Perm(len(shapes))[:3] {
		name := shapes[i]
		totals := name == "totals" || name == "by_ref"
		views += view(name, canaryShapes[name], canaryOutput{batch: canaryShapes[name], totals: totals})
	}
	if sometimes() {
		columns := []string{"id, who, ref", "id, street"}[p.rand.IntN(2)]
		views += view("priced", "SELECT "+columns+", p.cents FROM n JOIN s.prices FOR SYSTEM_TIME AS OF n.at AS p "+
			"ON n.item = p.product", canaryOutput{batch: "SELECT " + columns + ", cents FROM n"})
	}
	write("views.sql", views)

	if sometimes() {
		write("raw.sql", "CREATE TABLE n (body STRING) "+topic+", 'format' = 'raw');\n"+
			view("raw", "SELECT body FROM n", canaryOutput{batch: "SELECT body FROM records"}))
		const parsed = "SELECT CAST(get_json_object(body, '$.id') AS BIGINT) AS id, get_json_object(body, '$.who') AS who, " +
			"get_json_object(body, '$.ref') AS ref, get_json_object(body, '$.street') AS street FROM s.raw " +
			"WHERE get_json_object(body, '$.amount') IS NOT NULL"
		const batch = "SELECT id, who, ref, street FROM records WHERE is_json"
		write("parsed.sql", view("parsed", parsed, canaryOutput{batch: batch}))
	}
	if sometimes() {
		samples := ""
		if p.expiresEarly && !p.archived { // a flow with samples cannot be rebuilt
			samples = "origin: full"
		}
		write("typed.yaml", "flow: typed\nsource: {kafka: {topic: n, fields: "+
			"{id: long, who: string, ref: 'string?', street: string, amount: long}}}\n"+
			"steps: [{select: [id, who, ref, street]}]\nsink: {delta: s.typed}\nerrors: {delta: s.letters}\n"+samples)
		p.outputs["typed"] = canaryOutput{batch: "SELECT id, who, ref, street FROM n"}
		p.outputs["letters"] = canaryOutput{batch: rejected, columns: []string{"record"}, letters: true}
		if sometimes() {
			const query = "SELECT ref, count(*) AS n, max(street) AS street FROM %s GROUP BY ref"
			write("below.sql", view("below", fmt.Sprintf(query, "s.typed"), canaryOutput{batch: fmt.Sprintf(query, "n")}))
		}
	}
	if sometimes() { // who gets the type of its first value, and other values are rescued
		write("grown.yaml", "flow: grown\nsource: {kafka: n}\nsink: {delta: {table: s.grown, new_fields: columns}}\n"+
			"errors: {delta: s.damaged}\n")
		p.outputs["grown"] = canaryOutput{
			batch: "SELECT id, street FROM records WHERE is_json", columns: []string{"id", "street"},
		}
	}
}

// setPrices gives all items a price. The views have met it when they have the next records.
func (p *canaryProject) setPrices(cents int) {
	p.price = cents
	b := column.NewBatch(column.NewSchema(
		column.Col("product", column.Of(column.KindString)), column.Col("cents", column.Of(column.KindLong))))
	for ; b.Len < 3; b.Len++ {
		b.Columns[0].AppendString(fmt.Sprint("item", b.Len))
		b.Columns[1].AppendLong(int64(cents))
	}
	store := deltalake.NewFolderStore(p.home.Path("weir-data/lake/s/prices"))
	table := must(deltalake.Create(p.Context(), store, deltalake.CreateOptions{Schema: b.Schema, IfNotExists: true}))(p.t)
	must(table.Overwrite(p.Context(), deltalake.Batches(b), deltalake.OverwriteOptions{}))(p.t)
	if _, looksUp := p.outputs["priced"]; looksUp && p.sent > 0 { // a new attempt reads the newest version
		p.cluster.Kill()
		p.start()
	}
}

// feed sends some records, of which a few are bad. After the erasure, they are only of other people.
func (p *canaryProject) feed() {
	others := []string{`80002`, `"80003"`, `"anna@x.de"`, `"Bert@x.de"`}
	if p.report.ID == 0 {
		others = slices.Concat(others, p.same, p.similar)
	}
	isCanary := func(value string) bool {
		return slices.Contains(p.same, value) || p.ignores && slices.Contains(p.similar, value)
	}
	textOf := func(value string) string {
		text := value
		_ = json.Unmarshal([]byte(value), &text) // a number stays as it is
		return strings.Replace("'"+text+"'", "'null'", "NULL", 1)
	}
	var records, rows []string
	for i := range 24 {
		p.sent++
		who, ref := others[i%len(others)], others[p.rand.IntN(len(others))]
		if p.rand.IntN(3) == 0 || p.second == "" && isCanary(ref) {
			ref = "null"
		}
		street, item, amount := fmt.Sprint("road", p.sent), p.rand.IntN(3), fmt.Sprint(1+p.rand.IntN(40))
		if isCanary(who) {
			street = canaryStreet
		}
		fault := p.rand.IntN(8)
		// Damaged JSON has no fields, so any mention would make it the canary's.
		mentions := isCanary(ref) || slices.Contains(p.similar, who) || slices.Contains(p.similar, ref)
		isJSON := i < len(others) || fault != 0 || mentions
		stored := amount
		if i >= len(others) && fault < 2 {
			amount, stored = `"free"`, "NULL"
		}
		body := func(ref string) string {
			text := fmt.Sprintf(`{"id":%d,"who":%s,"ref":%s,"street":%q,"item":"item%d","amount":%s}`,
				p.sent, who, ref, street, item, amount)
			if !isJSON {
				text, _, _ = strings.Cut(text, `,"amount"`)
			}
			return text
		}
		records = append(records, body(ref))
		rows = append(rows, fmt.Sprintf("(%d, %s, %s, '%s', 'item%d', %s, %d, '%s', '%s', %t, %t, %t)",
			p.sent, textOf(who), textOf(ref), street, item, stored, p.price, body(ref), body("null"), isJSON,
			isCanary(who) || isCanary(ref) && p.second == "columns", isCanary(ref)))
	}
	if p.hasGuest && p.report.ID == 0 {
		p.sent++
		const guest = `{"id":%d,"who":null,"guest":%s,"street":"inn","item":"item0","amount":"free"}`
		const row = "(%d, NULL, NULL, 'inn', 'item0', NULL, 0, '%s', '', true, false, false)"
		body := fmt.Sprintf(guest, p.sent, p.same[1])
		records, rows = append(records, body), append(rows, fmt.Sprintf(row, p.sent, body))
	}
	p.send(records...)
	p.oracle.exec("INSERT INTO sent VALUES %s", strings.Join(rows, ", "))
}

// expireArchived is expire, once an archive has all records.
func (p *canaryProject) expireArchived() {
	if p.archived && p.report.ID == 0 { // an erasure waits for that itself
		awaitRows(p.t, p.home.Path("weir-data/lake/_archive/n"), int64(p.sent))
	}
	p.expire()
}

func (p *canaryProject) rebuildable() (tables []string) {
	for _, name := range slices.Sorted(maps.Keys(p.outputs)) {
		if !p.outputs[name].letters && name != "grown" { // a table with new_fields cannot be rebuilt
			tables = append(tables, "s."+name)
		}
	}
	return tables
}

// answer returns DuckDB's rows of an output without the records that meet a condition, and with or without masks.
func (p *canaryProject) answer(o canaryOutput, deleted string, masked bool) []string {
	if o.letters && p.report.ID != 0 { // only where it was not understood does a mention make a record the canary's
		deleted += " OR street = 'inn'"
	}
	p.oracle.exec("CREATE OR REPLACE VIEW records AS SELECT * REPLACE (if(%[2]t AND names_them, NULL, ref) AS ref, "+
		"if(%[2]t AND names_them, masked_body, body) AS body) FROM sent WHERE NOT (%[1]s);"+
		"CREATE OR REPLACE VIEW n AS FROM records WHERE amount IS NOT NULL", deleted, masked)
	return must(p.oracle.answer(o.batch))(p.t)
}

func (p *canaryProject) rowsOf(name string) (all []string, _ error) {
	table, err := p.table(name)
	if errors.Is(err, deltalake.ErrNotFound) && p.outputs[name].letters {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for b, err := range table.Latest().Scan(p.Context(), deltalake.ScanOptions{Columns: p.outputs[name].columns}) {
		if err != nil {
			return nil, err
		}
		for i := range b.Len {
			all = append(all, lineAt(b, i))
		}
	}
	if slices.Sort(all); p.outputs[name].letters {
		all = slices.Compact(all)
	}
	return all, nil
}

// compare waits until all outputs have the right rows. One that the report names may still have the canary.
func (p *canaryProject) compare(when string) {
	erased := p.report.ID != 0
	for name, o := range p.outputs {
		accepted := [][]string{p.answer(o, fmt.Sprint("theirs AND ", erased), erased)}
		named := slices.ContainsFunc(p.report.Unreached, func(u api.Unreached) bool { return u.Name == "s."+name })
		if erased && !p.rebuilt && (named || o.totals) {
			byWho := "street = '" + canaryStreet + "'"
			for _, deleted := range []string{"false", "theirs", "theirs AND names_them", byWho} {
				accepted = append(accepted, p.answer(o, deleted, false), p.answer(o, deleted, true))
			}
		}
		testenv.Within(p, testenv.Patience, "the rows of s."+name+" "+when, func() error {
			got, err := p.rowsOf(name)
			if err != nil || slices.ContainsFunc(accepted, func(want []string) bool { return slices.Equal(got, want) }) {
				return err
			}
			return fmt.Errorf("it has %d rows, want %d: %.600s%.600s", len(got), len(accepted[0]),
				linesNotIn("+", got, accepted[0]), linesNotIn("-", accepted[0], got))
		})
	}
}

// holders returns the files of the cluster, with those of its broker, that have a text.
func (p *canaryProject) holders(text string) []string {
	return must(search.Files(p.home.Path("weir-data"), text))(p.t)
}

// checkFiles searches all bytes for the canary.
func (p *canaryProject) checkFiles() {
	var named []string
	check := func(texts ...string) {
		for _, text := range texts {
			for _, file := range p.holders(text) {
				if !slices.ContainsFunc(named, func(prefix string) bool { return strings.HasPrefix(file, prefix) }) {
					p.Errorf("%s has %s, and the report does not say so", file, text)
				}
			}
		}
	}
	add := func(kind, name string) {
		job, _, _ := strings.Cut(strings.TrimPrefix(name, "state:"), "/")
		switch kind {
		case "topic":
			named = append(named, "broker/")
		case "table":
			named = append(named, "lake/"+strings.Replace(name, ".", "/", 1)+"/")
		case "state":
			named = append(named, "checkpoints/pipelines/"+job+"/")
		case "node":
			named = append(named, strings.TrimPrefix(name, "node:")+"/")
		}
	}
	for _, u := range p.report.Unreached {
		add(u.Kind, u.Name)
		if u.Kind == "state" {
			add("node", "state")
		}
	}
	check(canaryStreet) // a place that has only other spellings or mentions is no excuse for the canary's own records
	for _, f := range p.report.Search.Found {
		add(f.Kind, f.Name)
		if p.rebuilt && strings.HasPrefix(f.Name, "s.") { // a checkpoint has the statistics of the files that it commits
			job := map[string]string{"s.letters": "typed", "s.damaged": "grown"}[f.Name]
			if job == "" && slices.Contains(p.jobs, f.Name[2:]) {
				job = f.Name[2:]
			}
			add("state", cmp.Or(job, "views"))
		}
	}
	check("canary7f3a", "CANARY7F3A", "7041700931") // each spelling contains one of these
}

// checkReport keeps the report from excusing more than it must. With all its input, no dataset needs to keep anybody.
func (p *canaryProject) checkReport() {
	if p.expiresEarly && !p.archived {
		return
	}
	countsByRef := false
	for _, u := range p.report.Unreached {
		if p.second == "" && strings.Contains(u.Reason, "keep the people's values of ref") { // no total is rebuilt
			countsByRef = true
		} else if slices.Contains([]string{"table", "state", "archive", "source"}, u.Kind) {
			p.Errorf("the report has %q", u)
		}
	}
	if p.ignores && !p.hasGuest && !countsByRef && !p.report.Proved {
		p.Errorf("the erasure is not proved")
	}
}
