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
	warned bool // the last statements were told that ac35262 gave another value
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
		s.warned = s.warned || strings.Contains(n.Message, "ac35262 gave")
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
			for _, row := range result.Rows {
				rows += string(bytes.Join(row, []byte("|"))) + "; "
			}
		}
	}
	return strings.ReplaceAll(rows, s.lake, "LAKE"), nil
}

// correctedStatements differ from a release without a warning. Each has the words with which docs/upgrading.md says so.
var correctedStatements = map[string]string{
	"update z set day = ts": "`SET TimeZone`",
	"merge into t using (select '02' as id) s on t.id = s.id when matched then update set name = s.id": "`'02'`",
	"merge into t using s on t.id = s.id when matched then update set s.n = 1":                         "`SET s.n`",
	"= d % 2":           "`%` of a decimal",
	"= length((d % i))": "`%` of a decimal",
}

func TestManualListsCorrectedStatements(t *testing.T) {
	manual := rig.ReadFile(t, filepath.Join(testenv.Root(t), "docs/upgrading.md"))
	for _, words := range correctedStatements {
		if !strings.Contains(manual, words) {
			t.Errorf("docs/upgrading.md does not mention %q", words)
		}
	}
}

// The statements of sql/testdata/golden that succeed on a release give the same rows today, or warn. The files are
// those of c49e4537, whose TestGolden describes their format; ac35262 had none. WEIR_RELEASES_SEED chooses the random
// expressions that are added.
func TestReleasedStatements(t *testing.T) {
	testenv.Part(t, "releases")
	corpus := filepath.Join(testenv.OlderTree(t, "c49e4537"), "sql/testdata/golden")
	seed, _ := strconv.ParseUint(os.Getenv("WEIR_RELEASES_SEED"), 10, 64)
	forReleases(t, func(t *testing.T, release string) {
		for _, file := range filesIn(t, corpus, "*.txt") {
			var flags []string
			text := rig.ReadFile(t, filepath.Join(corpus, file))
			switch {
			case file == "spark.txt" && release == "ac35262": // which had no dialects
				continue
			case file == "spark.txt":
				flags = []string{"--dialect", "spark"}
			case file == "functions.txt" && release == "ac35262":
				text += randomAssignments(seed, 300)
			}
			t.Run(file, func(t *testing.T) {
				old := startSQL(t, testenv.OlderProgram(t, release, "weir-sql"), flags...)
				compareStatements(t, text, old, startSQL(t, testenv.WeirSQL(t), flags...), release == "ac35262")
			})
		}
	})
}

func compareStatements(t *testing.T, text string, old, now *sqlSession, mayWarn bool) {
	var watch string
	var same, warned, corrected int
	floatType := regexp.MustCompile(`\bfloat\b`)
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
		// The SQL server's float used to lose digits. docs/upgrading.md says to write real for that type.
		statements[0] = floatType.ReplaceAllString(statements[0], "real")
		got, err := now.run(statements...)
		if got != want {
			watch = "" // the tables differ from here on
		}
		switch {
		case err == nil && (got == want || line[0] == '?' || strings.HasPrefix(line, "describe history")):
			same++
		case err == nil && mayWarn && now.warned:
			warned++
		case correctedStatements[line] != "":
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
