package driver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/secret"
)

// config is a checked declaration.
type config struct {
	changes.Options
	unlogged        string // the option unlogged_changes
	host            string
	port            uint16
	user, database  string
	login, password secret.Value // login is the user, whom a rotation may replace too
	tls             security
}

// parameters are what a connection can say, by the names that MySQL's own clients have for it.
var parameters = []spec.Option{
	{Name: "host", Required: true}, {Name: "port", Type: spec.Integer, Min: 1, Default: "3306"}, {Name: "user", Default: "root"}, {Name: "password"}, {Name: "database", Required: true},
	{Name: "ssl-mode", Type: spec.Choice, Choices: []string{"DISABLED", "PREFERRED", "REQUIRED", "VERIFY_IDENTITY"}, Default: "PREFERRED"},
	{Name: "ssl-ca"}, {Name: "ssl-cert"}, {Name: "ssl-key"},
}

// connection reads connections.mysql.NAME.
func connection(name string, settings map[string]string) (*config, error) {
	prefix, said := "connections.mysql."+name+".", map[string]string{}
	for _, k := range slices.Sorted(maps.Keys(settings)) {
		if p, ok := strings.CutPrefix(k, prefix); ok {
			said[p] = settings[k]
		}
	}
	if len(said) == 0 {
		return nil, fmt.Errorf("mysql: no server is known for connection %q: set %shost=HOST, and port, user, password and database beside it", name, prefix)
	}
	o, err := option.Read(fmt.Sprintf("mysql connection %q", name), parameters, said, nil)
	if err != nil {
		return nil, err
	}
	c := &config{host: o.Text("host"), port: uint16(o.Whole("port")), user: o.Text("user"), database: o.Text("database")}
	c.login, c.password = secret.Lookup(settings, prefix+"user", c.user), secret.Setting(settings, prefix+"password")
	if err := c.tls.read(o, c.host); err != nil {
		return nil, fmt.Errorf("mysql connection %q: %w", name, err)
	}
	return c, nil
}

// A server is the changes.Server of a source.
type server struct {
	cfg      *config
	flavor   string
	caseless bool          // the server ignores the case of table names
	strict   bool          // values that do not fit are refused, not bent
	tx       mysql.GTIDSet // the transaction that is being read
}

// A session is a connection.
type session struct {
	*client.Conn
	flavor string
	closed bool
}

func (s *server) connect(ctx context.Context) (*session, error) {
	var c *client.Conn
	address := net.JoinHostPort(s.cfg.host, strconv.Itoa(int(s.cfg.port)))
	err := s.cfg.tls.try(func(secure client.Option) (err error) {
		c, err = client.ConnectWithContext(ctx, address, s.cfg.login.Reveal(), s.cfg.password.Reveal(), s.cfg.database,
			10*time.Second, secure)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("connection %q: %w", s.cfg.Connection, err)
	}
	own := &session{Conn: c, flavor: mysql.MySQLFlavor}
	if strings.Contains(strings.ToLower(c.GetServerVersion()), "mariadb") {
		own.flavor = mysql.MariaDBFlavor
	}
	if !s.cfg.Once { // only the log needs it, and queries connect concurrently
		s.flavor = own.flavor
	}
	mode := map[bool]string{true: "STRICT_ALL_TABLES"}[s.strict]
	// The server's defaults for these could cut results short, hide keys or keep a transaction and its locks open.
	settings := "SET time_zone = '+00:00', sql_mode = '" + mode + "', autocommit = 1, sql_select_limit = 18446744073709551615, sql_quote_show_create = 1"
	if own.flavor == mysql.MySQLFlavor {
		settings += " /*!80030 , show_gipk_in_create_table_and_information_schema = ON */"
	}
	if err := own.do(ctx, "SET NAMES utf8mb4", settings); err != nil {
		own.Close()
		return nil, err
	}
	return own, nil
}

// Connect implements changes.Server, as do the others.
func (s *server) Connect(ctx context.Context) (changes.Session, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err // not c: a nil *session is no nil Session
	}
	return c, nil
}

// Closed implements changes.Session, as do the others.
func (s *session) Closed() bool { return s.closed }

// Close ends the connection.
func (s *session) Close() {
	s.closed = true
	_ = s.Conn.Close() // it is gone in any case
}

// Query hands on the rows of a statement.
func (s *session) Query(ctx context.Context, sql string, fields func([]changes.Column), row func(values [][]byte) error) error {
	return s.QueryWith(ctx, sql, nil, fields, row)
}

// QueryWith implements changes.BoundSession.
func (s *session) QueryWith(ctx context.Context, sql string, parameters [][]byte, fields func([]changes.Column), row func(values [][]byte) error) error {
	defer context.AfterFunc(ctx, func() { _ = s.Conn.Close() })() // it knows no context
	var values [][]byte
	text := []byte{} // not nil, or an empty value at its start would be null
	err := s.execute(sql, parameters, func(of []mysql.FieldValue) error {
		values, text = values[:0], text[:0]
		for i := range of {
			v := &of[i]
			from := len(text)
			switch v.Type {
			case mysql.FieldValueTypeNull:
				values = append(values, nil)
				continue
			case mysql.FieldValueTypeUnsigned:
				text = strconv.AppendUint(text, v.AsUint64(), 10)
			case mysql.FieldValueTypeSigned:
				text = strconv.AppendInt(text, v.AsInt64(), 10)
			case mysql.FieldValueTypeFloat:
				text = strconv.AppendFloat(text, v.AsFloat64(), 'g', -1, 64)
			default:
				text = append(text, v.AsString()...)
			}
			values = append(values, text[from:len(text):len(text)])
		}
		return row(values)
	}, func(r *mysql.Result) error {
		if fields != nil {
			var columns []changes.Column
			for _, f := range r.Fields {
				columns = append(columns, columnOf(f))
			}
			fields(columns)
		}
		return nil
	})
	if err != nil && !errors.As(err, new(*mysql.MyError)) {
		s.Close()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// execute streams the result of a statement, which it prepares if there are parameters.
func (s *session) execute(sql string, parameters [][]byte, row client.SelectPerRowCallback, fields client.SelectPerResultCallback) error {
	if len(parameters) == 0 {
		return s.ExecuteSelectStreaming(sql, new(mysql.Result), row, fields)
	}
	statement, err := s.Prepare(sql)
	if err != nil {
		return err
	}
	defer statement.Close()
	arguments := make([]any, len(parameters))
	for i, text := range parameters {
		if text != nil {
			arguments[i] = string(text)
		}
	}
	return statement.ExecuteSelectStreaming(new(mysql.Result), row, fields, arguments...)
}

// all returns the rows of a statement.
func (s *session) all(ctx context.Context, sql string) (rows [][]string, err error) {
	err = s.Query(ctx, sql, nil, func(values [][]byte) error {
		var row []string
		for _, v := range values {
			row = append(row, string(v))
		}
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

func (s *session) one(ctx context.Context, sql string) (string, error) {
	rows, err := s.all(ctx, sql)
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return rows[0][0], nil
}

// do runs statements whose rows do not matter.
func (s *session) do(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if err := s.Query(ctx, sql, nil, func([][]byte) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// Settle is needed only by sources. See logServer.
func (s *server) Settle(context.Context, changes.Session) (string, error) {
	return "", errors.ErrUnsupported
}

// isCode tells whether an error is the server's and has one of some codes.
func isCode(err error, codes ...uint16) bool {
	e, ok := errors.AsType[*mysql.MyError](err)
	return ok && slices.Contains(codes, e.Code)
}

// Lasting tells whether the server has refused for good, and not because it is ending or busy.
func (s *server) Lasting(err error) bool {
	return errors.As(err, new(*mysql.MyError)) && !isCode(err, 1040, 1053, 1077, 1079, 1159, 1161, 1205, 1213, 1317, 1927)
}

// Quote returns a name for statements.
func (s *server) Quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
