package faults

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A sqlSession is a connection to a SQL server with a lake of its own.
type sqlSession struct {
	t      *testing.T
	conn   *pgconn.PgConn
	lake   string
	warned bool // the last statements were told that 0.2.0 (ac35262) gave another value
	typed  bool // results begin with the types of their columns
}

func startSQL(t *testing.T, program string, flags ...string) *sqlSession {
	s, address := &sqlSession{t: t, lake: t.TempDir()}, rig.FreeAddress(t)
	for _, param := range []string{"n=2", "day=2026-01-02", "name=x' OR 1=1 --", "ids=[1, 3]", "names=[a, c]"} {
		flags = append(flags, "--param", param)
	}
	server := exec.CommandContext(t.Context(), program, append(flags, "--lake", s.lake, "--temp", t.TempDir(), "--threads", "1", "--listen", address)...)
	config, err := pgconn.ParseConfig("postgres://weir@" + address + "/lake?sslmode=disable")
	rig.Check(t, err)
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		s.warned = s.warned || strings.Contains(n.Message, "Weir 0.2.0 gave")
	}
	rig.Start(t, server).Eventually("a connection", func() bool {
		s.conn, err = pgconn.ConnectConfig(t.Context(), config)
		return err == nil
	})
	return s
}

// run returns the rows of some statements, which it sends one by one.
func (s *sqlSession) run(statements ...string) (rows string, err error) {
	s.warned = false
	for _, statement := range statements {
		results, err := s.conn.Exec(s.t.Context(), strings.ReplaceAll(statement, "↵", "\n")).ReadAll()
		if s.conn.IsClosed() {
			s.t.Fatalf("%s: %v", statement, err)
		} else if err != nil {
			return "", err
		}
		for _, result := range results {
			for _, f := range result.FieldDescriptions {
				if s.typed {
					rows += fmt.Sprintf("%s %d(%d); ", f.Name, f.DataTypeOID, f.TypeModifier)
				}
			}
			for _, row := range result.Rows {
				rows += string(bytes.Join(row, []byte("|"))) + "; "
			}
		}
	}
	return strings.ReplaceAll(rows, s.lake, "LAKE"), nil
}

// A correction is a wrong result of a release, which today's differs from without a warning.
type correction struct {
	release string
	reason  string
	manual  string // the words with which CHANGELOG.md says so
}

const lostScale = "the remainder lost the scale of its decimal type, which Spark and DuckDB keep"

// corrections has the only statements that may differ from a release without a warning.
var corrections = map[string]correction{
	"update z set day = ts": {"ac35262", "the session's time zone was ignored", "`SET TimeZone`"},
	"merge into t using (select '02' as id) s on t.id = s.id when matched then update set name = s.id": {
		"ac35262", "the source's text '02' was stored as '2'", "`'02'`"},
	"merge into t using s on t.id = s.id when matched then update set s.n = 1": {
		"ac35262", "a column of the source was taken for one of the target", "`SET s.n`"},
	"= d % 2":           {"ac35262", lostScale, "`%` of a decimal"},
	"= length((d % i))": {"ac35262", lostScale, "`%` of a decimal"},
}

func TestManualListsCorrectedStatements(t *testing.T) {
	manual := rig.ReadFile(t, filepath.Join(testenv.Root(t), "CHANGELOG.md"))
	for _, c := range corrections {
		if !strings.Contains(manual, c.manual) {
			t.Errorf("CHANGELOG.md does not mention %q", c.manual)
		}
	}
}

// The statements of sql/testdata/golden that succeed on a release give the same rows today. Those of 5b1f82e5 also
// keep the names and types of their columns, and those of ac35262 may warn instead. TestGolden describes the format of
// the files. WEIR_RELEASES_SEED chooses the random expressions that are added.
func TestReleasedStatements(t *testing.T) {
	testenv.Part(t, "releases")
	seed, _ := strconv.ParseUint(os.Getenv("WEIR_RELEASES_SEED"), 10, 64)
	forReleases(t, func(t *testing.T, release string) {
		for name, text := range statementFiles(t, release) {
			var flags []string
			switch {
			case filepath.Base(name) == "spark.txt" && release == "ac35262": // which had no dialects
				continue
			case filepath.Base(name) == "spark.txt":
				flags = []string{"--dialect", "spark"}
			case filepath.Base(name) == "functions.txt" && release != "c49e4537":
				text += randomAssignments(seed, 300)
			}
			t.Run(name, func(t *testing.T) {
				old := startSQL(t, testenv.OlderProgram(t, release, "weir-sql"), flags...)
				compareStatements(t, text, release, old, startSQL(t, testenv.WeirSQL(t), flags...))
			})
		}
	})
}

// statementFiles returns the texts that a release is compared on, by name. All get those of c49e4537, because ac35262
// had none and 5b1f82e5 has moved many to test/logic.
func statementFiles(t *testing.T, release string) map[string]string {
	texts := map[string]string{"released_statements.txt": rig.ReadFile(t, "testdata/released_statements.txt")}
	sources := []string{"c49e4537"}
	if release == "5b1f82e5" {
		sources = append(sources, release)
	}
	for _, source := range sources {
		corpus := filepath.Join(testenv.OlderTree(t, source), "sql/testdata/golden")
		for _, file := range filesIn(t, corpus, "*.txt") {
			text := rig.ReadFile(t, filepath.Join(corpus, file))
			if text != texts["c49e4537/"+file] {
				texts[source+"/"+file] = text
			}
		}
	}
	return texts
}

func compareStatements(t *testing.T, text, release string, old, now *sqlSession) {
	var watch string
	var same, warned, corrected int
	floatType := regexp.MustCompile(`\bfloat\b`)
	old.typed, now.typed = release == "5b1f82e5", release == "5b1f82e5"
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" || line[0] == ' ' || line[0] == '#' {
			continue
		}
		statements := []string{strings.TrimPrefix(line, "? "), watch}
		switch line[0] {
		case '@':
			watch = line[1:]
			continue
		case '=':
			statements = []string{"update f set r0 " + line, "select coalesce(r0, 'NULL') from f order by id"}
		}
		want, err := old.run(statements...)
		if err != nil {
			continue // and today's tables stay equal to the release's
		}
		// Before 5b1f82e5 the SQL server's float lost digits that PostgreSQL's keeps. That type is now called real.
		if release != "5b1f82e5" {
			statements[0] = floatType.ReplaceAllString(statements[0], "real")
		}
		got, err := now.run(statements...)
		if got != want {
			watch = "" // the tables differ from here on
		}
		switch {
		case err == nil && (got == want || line[0] == '?' || strings.HasPrefix(line, "describe history")):
			same++
		case err == nil && release == "ac35262" && now.warned:
			warned++
		case corrections[line].release == release:
			t.Logf("%s: %s", line, corrections[line].reason)
			corrected++
		default:
			t.Errorf("%s\n     got %s%v\nreleased %s", line, got, err, want)
		}
	}
	t.Logf("%d statements give the same rows, %d warn, and %d are corrected", same, warned, corrected)
	if same == 0 {
		t.Error("no statement was compared")
	}
}

// randomAssignments returns lines for functions.txt that mix types freely.
func randomAssignments(seed uint64, n int) (lines string) {
	rng := rand.New(rand.NewPCG(seed, 0))
	operands := strings.Fields("i i n x fl d s b day ts ntz 2 2000000000 1.5 '7' 'none' null")
	forms := strings.Split("(? + ?);(? * ?);(? - ?);(? / ?);(? % ?);(? || ?);(? = ?);(? < ?);coalesce(?, ?);nvl(?, ?);nullif(?, ?);"+
		"if(b, ?, ?);case when i > 0 then ? else ? end;greatest(?, ?);concat(?, ?);(? in (?, ?));cast(? as string);cast(? as int);"+
		"abs(?);floor(?);round(?, 1);upper(?);length(?);substr(?, 2);year(?);lpad(?, 4, '0')", ";")
	var expression func(depth int) string
	expression = func(depth int) string {
		if depth == 0 {
			return operands[rng.IntN(len(operands))]
		}
		return regexp.MustCompile(`\?`).ReplaceAllStringFunc(forms[rng.IntN(len(forms))], func(string) string { return expression(rng.IntN(depth)) })
	}
	for range n {
		lines += fmt.Sprintf("\n= %s", expression(2))
	}
	return lines
}
