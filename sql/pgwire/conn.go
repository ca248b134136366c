package pgwire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/syntax"
)

// maxMessage bounds what a client sends at once.
const maxMessage = 64 << 20

// A conn is a client's connection.
type conn struct {
	*pgproto3.Backend
	sql      *sql.Session
	tell     func(error) // logs a fault of Weir's own
	types    *pgtype.Map
	id       uint32
	key      []byte
	token    string            // that the client logged in with
	startup  map[string]string // the parameters that the client began with
	settings *settings
	person   func(context.Context) (catalog.Person, error) // nil: nobody was asked
	catalog  bool                                          // its tables are there
	begun    bool                                          // a transaction of the client's
	failed   bool                                          // it has to end
	skip     bool                                          // messages up to the next Sync, after an error

	statements map[string]*statement
	portals    map[string]*portal

	mu      sync.Mutex
	running context.CancelFunc
}

// A statement was parsed for later.
type statement struct {
	text   string
	params []uint32
	cols   []sql.Column // as they were described
	ran    []sql.Column // of its first result
}

// plainName matches the name of a table's column, as opposed to the text of an expression.
var plainName = regexp.MustCompile(`^[\pL_][\pL\pN_ ]*$`)

// stillGives tells whether a result has the columns that the client expects of the statement. A table may have got
// others since it was prepared.
func (st *statement) stillGives(cols []sql.Column) bool {
	if st.ran == nil {
		st.ran = cols
	}
	described := func(told, now sql.Column) bool { // a repeated name is described with a number behind it
		number, ok := strings.CutPrefix(told.Name, now.Name)
		return ok && strings.Trim(number, "_:0123456789") == "" || !plainName.MatchString(now.Name)
	}
	typed := func(first, now sql.Column) bool { return first.Type == now.Type || len(st.params) > 0 }
	return len(st.cols) == 0 || slices.EqualFunc(st.cols, cols, described) && slices.EqualFunc(st.ran, cols, typed)
}

// A portal is a statement with its parameters.
type portal struct {
	of      *statement
	args    map[string]any
	formats []int16
}

// stop cancels what runs.
func (c *conn) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil {
		c.running()
	}
}

// during runs a statement that others may cancel.
func (c *conn) during(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.mu.Lock()
	c.running = cancel
	c.mu.Unlock()
	err := error(nil)
	if c.person != nil { // his token may have been revoked
		_, err = c.person(ctx)
	}
	if err != nil {
		err = fault("28000", err)
	} else {
		err = run(ctx)
	}
	c.mu.Lock()
	c.running = nil
	c.mu.Unlock()
	if ctx.Err() != nil && err != nil {
		return fault("57014", errors.New("canceling statement due to user request"))
	}
	return err
}

// serve answers one connection to its end.
func (s *Server) serve(ctx context.Context, n net.Conn) error {
	c := &conn{tell: s.tell, types: pgtype.NewMap(), statements: map[string]*statement{}, portals: map[string]*portal{}}
	user, n, err := s.greeted(c, n)
	if err != nil || user == "" {
		return err
	}
	o := s.SQL
	if s.Sinks != nil {
		o.Sinks = func(ctx context.Context) []catalog.Sink { return s.Sinks(ctx, c.token) }
	}
	if s.Who != nil {
		if user, err = s.login(ctx, c, &o); err != nil {
			c.refuse("FATAL", fault("28P01", err))
			return errors.Join(err, c.Flush())
		}
	}
	if err := n.SetDeadline(time.Time{}); err != nil {
		return err
	}
	c.person, o.Who = o.Person, user+"@"+n.RemoteAddr().String()
	err = s.enter(c)
	if err == nil {
		defer s.leave(c)
		c.sql, err = sql.New(ctx, o)
	}
	var warnings []error
	if err == nil {
		c.settings = newSettings(c.sql)
		if warnings, err = c.settings.start(ctx, c.startup); err != nil {
			err = errors.Join(err, c.sql.Close())
		}
	}
	if err != nil {
		c.refuse("FATAL", err)
		return errors.Join(err, c.Flush())
	}
	defer c.sql.Close()
	c.isolate()
	c.greet(warnings)
	for {
		if err := c.Flush(); err != nil {
			return err
		}
		m, err := c.Receive()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, ok := m.(*pgproto3.Terminate); ok {
			return nil
		}
		c.take(ctx, m)
	}
}

func (c *conn) greet(warnings []error) {
	c.Send(&pgproto3.AuthenticationOk{})
	for _, name := range told {
		c.Send(&pgproto3.ParameterStatus{Name: name, Value: defaults[strings.ToLower(name)]})
	}
	for _, w := range warnings {
		c.Send(&pgproto3.NoticeResponse{Severity: "WARNING", SeverityUnlocalized: "WARNING", Code: "01000", Message: w.Error()})
	}
	c.Send(&pgproto3.BackendKeyData{ProcessID: c.id, SecretKey: c.key})
	c.ready()
}

func (c *conn) ready() {
	status := byte('I')
	if c.begun {
		status = 'T'
	}
	if c.failed {
		status = 'E'
	}
	c.Send(&pgproto3.ReadyForQuery{TxStatus: status})
}

func (c *conn) refuse(severity string, err error) {
	c.failed = c.begun
	c.Send(&pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: codeOf(err), Message: err.Error()})
}

// take answers one message.
func (c *conn) take(ctx context.Context, m pgproto3.FrontendMessage) {
	if _, ok := m.(*pgproto3.Sync); ok {
		c.skip = false
		c.ready()
		return
	}
	if q, ok := m.(*pgproto3.Query); ok {
		if err := sql.Unbroken(func() error { return c.query(ctx, q.String) }); err != nil {
			c.tell(err)
			c.refuse("ERROR", err)
		}
		c.ready()
		return
	}
	if c.skip {
		return
	}
	if err := sql.Unbroken(func() error { return c.extended(ctx, m) }); err != nil {
		c.skip = true
		c.tell(err)
		c.refuse("ERROR", err)
	}
}

// extended answers a message of the extended protocol, by which statements are prepared.
func (c *conn) extended(ctx context.Context, m pgproto3.FrontendMessage) error {
	switch m := m.(type) {
	case *pgproto3.Parse:
		return c.parse(ctx, m)
	case *pgproto3.Bind:
		return c.bind(m)
	case *pgproto3.Describe:
		return c.describe(m)
	case *pgproto3.Execute:
		return c.execute(ctx, m)
	case *pgproto3.Close:
		if m.ObjectType == 'S' {
			delete(c.statements, m.Name)
		} else {
			delete(c.portals, m.Name)
		}
		c.Send(&pgproto3.CloseComplete{})
	case *pgproto3.Flush:
	default:
		return fault("0A000", fmt.Errorf("messages of type %T are not known here", m))
	}
	return nil
}

// query runs the statements of a simple query.
func (c *conn) query(ctx context.Context, text string) error {
	all := sql.Split(text)
	if len(all) == 0 {
		c.Send(&pgproto3.EmptyQueryResponse{})
	}
	for _, one := range all {
		if err := c.run(ctx, one, nil, &answer{c: c, head: true}); err != nil {
			return err
		}
	}
	return nil
}

// run runs one statement.
func (c *conn) run(ctx context.Context, text string, args map[string]any, out *answer) error {
	out.verb = verbOf(text)
	done, err := c.control(ctx, out, text)
	if done || err != nil {
		return err
	}
	if out.verb == "COPY" {
		if out.copy, text, err = copyOut(text); err != nil {
			return err
		}
		if out.copy == nil {
			return fault("0A000", errors.New("this server copies to its clients alone: COPY (query) TO STDOUT; INSERT writes rows"))
		}
	}
	return c.during(ctx, func(ctx context.Context) error {
		text, err := c.translate(ctx, text)
		if err != nil {
			return err
		}
		err = c.sql.RunWith(ctx, text, args, out)
		if errors.As(err, new(*sql.TransactionError)) && c.settings.readOnly() {
			return fault("25006", fmt.Errorf("%s is refused because this connection is read-only: SET default_transaction_read_only = off allows it", out.verb))
		}
		return err
	})
}

// control answers what clients say of transactions and settings.
func (c *conn) control(ctx context.Context, out *answer, text string) (done bool, err error) {
	verb := out.verb
	switch verb {
	case "BEGIN", "START":
		if err := c.settings.setModes(ctx, "", text); err != nil {
			return false, err
		}
		c.begun, c.failed, verb = true, false, "BEGIN"
	case "COMMIT", "END", "ROLLBACK", "ABORT":
		c.failed = false
		if !slices.ContainsFunc(syntax.Lex(text, syntax.DuckDB), func(t syntax.Token) bool { return t.Is("to") }) { // a savepoint
			c.begun = false
		}
	case "SET", "RESET", "DISCARD":
		if err := c.settings.run(ctx, text); err != nil {
			return false, err
		}
	case "LISTEN":
		return false, fault("0A000", errors.New("this server sends no notifications: poll the table, or follow it with weir table follow"))
	case "DEALLOCATE", "CLOSE", "UNLISTEN", "SAVEPOINT", "RELEASE":
	case "SHOW":
		if col, value, ok := c.setting(text); ok {
			return true, out.only(col, value)
		}
		return false, nil
	default:
		if c.failed {
			return false, fault("25P02", errors.New("the transaction has failed: end it first"))
		}
		return false, nil
	}
	if !c.begun {
		err = c.settings.endTransaction(ctx)
	}
	if c.isolate(); err != nil {
		return false, err
	}
	c.Send(&pgproto3.CommandComplete{CommandTag: []byte(verb)})
	return true, nil
}

// isolate tells the session what its statements may see and write.
func (c *conn) isolate() {
	c.sql.Transaction(c.begun || c.settings.readOnly())
	c.sql.Repeatable(c.begun && c.settings.repeatable())
}

// setting answers a statement that asks for a setting of PostgreSQL.
func (c *conn) setting(text string) (col sql.Column, value string, ok bool) {
	name, ok := strings.CutPrefix(plainWords(strings.TrimRight(syntax.WithoutComments(text, syntax.DuckDB), "; ")), "show ")
	if !ok {
		return col, "", false
	}
	value, ok = c.settings.get(name)
	return sql.Column{Name: name, Type: "VARCHAR"}, value, ok
}

// verbOf returns a statement's first word.
func verbOf(text string) string {
	for t := range syntax.Tokens(text, syntax.DuckDB) {
		if t.Kind == syntax.WordToken {
			return strings.ToUpper(t.Text)
		}
	}
	return ""
}

// parse keeps a statement.
func (c *conn) parse(ctx context.Context, m *pgproto3.Parse) error {
	st := &statement{text: m.Query, params: m.ParameterOIDs}
	for n := sql.Positions(m.Query); len(st.params) < n; {
		st.params = append(st.params, 0)
	}
	if len(sql.Split(m.Query)) > 1 {
		return fault("42601", errors.New("a prepared statement is one statement"))
	}
	if col, _, ok := c.setting(m.Query); ok {
		st.cols = []sql.Column{col}
		c.statements[m.Name] = st
		c.Send(&pgproto3.ParseComplete{})
		return nil
	}
	switch verbOf(m.Query) {
	case "SELECT", "WITH", "FROM", "VALUES", "TABLE", "SHOW", "DESCRIBE", "SUMMARIZE", "EXPLAIN", "INSERT", "UPDATE", "DELETE":
		err := c.during(ctx, func(ctx context.Context) (err error) {
			text, err := c.translate(ctx, m.Query)
			if err != nil {
				return err
			}
			var types map[string]string
			st.cols, types, err = c.sql.Describe(ctx, text)
			for i, oid := range st.params {
				if of := types[fmt.Sprint(i+1)]; oid == 0 && of != "" {
					st.params[i] = cmp.Or(listOID(of), oidOf(of))
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	c.statements[m.Name] = st
	c.Send(&pgproto3.ParseComplete{})
	return nil
}

func (c *conn) bind(m *pgproto3.Bind) error {
	st := c.statements[m.PreparedStatement]
	if st == nil {
		return fault("26000", fmt.Errorf("there is no prepared statement %q", m.PreparedStatement))
	}
	if len(m.Parameters) != len(st.params) {
		return fault("08P01", fmt.Errorf("there are %d parameters, and the statement has %d", len(m.Parameters), len(st.params)))
	}
	p := &portal{of: st, args: map[string]any{}, formats: m.ResultFormatCodes}
	for i, src := range m.Parameters {
		v, err := decode(c.types, st.params[i], formatOf(m.ParameterFormatCodes, i), src)
		if err != nil {
			return fault("22P02", fmt.Errorf("parameter $%d: %w", i+1, err))
		}
		p.args[fmt.Sprint(i+1)] = v
	}
	c.portals[m.DestinationPortal] = p
	c.Send(&pgproto3.BindComplete{})
	return nil
}

// formatOf returns the format of the i-th value: none said is text, one is for all.
func formatOf(codes []int16, i int) int16 {
	switch {
	case len(codes) == 0:
		return 0
	case len(codes) == 1:
		return codes[0]
	case i < len(codes):
		return codes[i]
	}
	return 0
}

func (c *conn) describe(m *pgproto3.Describe) error {
	if m.ObjectType == 'P' {
		p := c.portals[m.Name]
		if p == nil {
			return fault("34000", fmt.Errorf("there is no portal %q", m.Name))
		}
		c.describeColumns(p.of.cols, p.formats)
		return nil
	}
	st := c.statements[m.Name]
	if st == nil {
		return fault("26000", fmt.Errorf("there is no prepared statement %q", m.Name))
	}
	said := slices.Clone(st.params)
	for i, oid := range said {
		if oid == 0 {
			said[i] = pgtype.TextOID
		}
	}
	c.Send(&pgproto3.ParameterDescription{ParameterOIDs: said})
	c.describeColumns(st.cols, nil)
	return nil
}

func (c *conn) describeColumns(cols []sql.Column, formats []int16) {
	if len(cols) == 0 {
		c.Send(&pgproto3.NoData{})
		return
	}
	row := &pgproto3.RowDescription{}
	for i, col := range cols {
		oid := oidOf(col.Type)
		row.Fields = append(row.Fields, pgproto3.FieldDescription{Name: []byte(col.Name), DataTypeOID: oid, DataTypeSize: sizeOf(oid), TypeModifier: -1, Format: formatOf(formats, i)})
	}
	c.Send(row)
}

func (c *conn) execute(ctx context.Context, m *pgproto3.Execute) error {
	p := c.portals[m.Portal]
	if p == nil {
		return fault("34000", fmt.Errorf("there is no portal %q", m.Portal))
	}
	all := sql.Split(p.of.text)
	if len(all) == 0 {
		c.Send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	return c.run(ctx, all[0], p.args, &answer{c: c, of: p.of, formats: p.formats})
}

// An answer sends what a statement answers.
type answer struct {
	c       *conn
	of      *statement // nil: it was not prepared
	verb    string
	head    bool // the columns are told with the rows
	formats []int16
	cols    []sql.Column
	rows    int64
	copy    *copying // the rows are its lines; nil: they are rows
}

// Columns implements sql.Output, as do the others.
func (a *answer) Columns(cols []sql.Column) error {
	if a.of != nil && slices.Contains([]string{"SELECT", "WITH", "FROM", "TABLE"}, a.verb) && !a.of.stillGives(cols) {
		return fault("0A000", errors.New("cached plan must not change result type")) // drivers know this text, and prepare again
	}
	if a.cols = cols; a.copy != nil {
		a.formats = nil
		a.copy.begin(a.c, cols)
		return nil
	}
	if a.head {
		a.c.describeColumns(cols, nil)
	}
	return nil
}

// sendEvery is how many rows are under way before they are sent.
const sendEvery = 256

// Row sends a row.
func (a *answer) Row(values []any) error {
	row := &pgproto3.DataRow{Values: make([][]byte, len(values))}
	for i, v := range values {
		var err error
		if row.Values[i], err = encode(a.c.types, a.cols[i], formatOf(a.formats, i), v); err != nil {
			return err
		}
	}
	if a.copy != nil {
		a.c.Send(a.copy.line(row.Values))
	} else {
		a.c.Send(row)
	}
	if a.rows++; a.rows%sendEvery == 0 {
		return a.c.Flush()
	}
	return nil
}

// only answers with one value.
func (a *answer) only(col sql.Column, value any) error {
	return errors.Join(a.Columns([]sql.Column{col}), a.Row([]any{value}), a.End())
}

// End ends a result.
func (a *answer) End() error {
	verb := "SELECT"
	if a.copy != nil {
		a.c.Send(&pgproto3.CopyDone{})
		verb = "COPY"
	}
	a.c.Send(&pgproto3.CommandComplete{CommandTag: fmt.Appendf(nil, "%s %d", verb, a.rows)})
	return nil
}

// Done ends a statement without one.
func (a *answer) Done(text string, rows int64) error {
	tag := fmt.Sprintf("%s %d", a.verb, rows)
	switch a.verb {
	case "INSERT":
		tag = fmt.Sprintf("INSERT 0 %d", rows)
	case "CREATE", "ALTER", "DROP", "TRUNCATE":
		tag = a.verb + " TABLE"
	}
	a.c.Send(&pgproto3.NoticeResponse{Severity: "INFO", SeverityUnlocalized: "INFO", Code: "00000", Message: text})
	a.c.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	return nil
}
