package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/duckdb/duckdb-go/v2"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/write"
	"github.com/weirstream/weir/sql/resolve"
)

// analysisClasses are Spark's conditions for the mistakes that the resolver finds.
var analysisClasses = map[syntax.Code]string{
	expr.UnknownColumn:    "UNRESOLVED_COLUMN.WITH_SUGGESTION",
	expr.UnknownFunction:  "UNRESOLVED_ROUTINE",
	expr.WrongArguments:   "WRONG_NUM_ARGS.WITHOUT_SUGGESTION",
	expr.MissingParameter: "UNBOUND_SQL_PARAMETER",
	expr.UnknownType:      "UNSUPPORTED_DATATYPE",
	expr.BadLiteral:       "INVALID_TYPED_LITERAL",
	dialect.TypeMismatch:  "DATATYPE_MISMATCH",
	resolve.UnknownTable:  "TABLE_OR_VIEW_NOT_FOUND",
	resolve.Ambiguous:     "AMBIGUOUS_REFERENCE",
	syntax.Duplicate:      "COLUMN_ALREADY_EXISTS",
}

// conflictExceptions are the names in delta.exceptions, without their suffix.
var conflictExceptions = map[deltalake.ConflictClass]wire.Exception{
	deltalake.ConcurrentAppend:       "ConcurrentAppend",
	deltalake.ConcurrentDeleteRead:   "ConcurrentDeleteRead",
	deltalake.ConcurrentDeleteDelete: "ConcurrentDeleteDelete",
	deltalake.ConcurrentTransaction:  "ConcurrentTransaction",
	deltalake.MetadataChanged:        "MetadataChanged",
	deltalake.ProtocolChanged:        "ProtocolChanged",
}

// rowFailures classify the errors of expressions. DuckDB passes on only their text, also for Weir's callbacks.
var rowFailures = []struct {
	pattern   string
	exception wire.Exception
	class     string
}{
	{`the function \S+ (raised|RETURNS|cannot be loaded)`, wire.PythonException, ""},
	{`Error: (raise_error|assert_true): `, wire.RuntimeException, "USER_RAISED_EXCEPTION"},
	{`(?i) (/|div) 0(\.0*)? has no result|div: division by zero`, wire.ArithmeticException, "DIVIDE_BY_ZERO"},
	{` % 0(\.0*)? has no result`, wire.ArithmeticException, "REMAINDER_BY_ZERO"},
	{`Out of Range Error: | has no result`, wire.ArithmeticException, "ARITHMETIC_OVERFLOW"},
	{`Conversion Error: .* out of range`, wire.ArithmeticException, "CAST_OVERFLOW"},
	{`element_at: there is no element `, wire.IndexException, "INVALID_ARRAY_INDEX_IN_ELEMENT_AT"},
	{`there is no element \[`, wire.IndexException, "INVALID_ARRAY_INDEX"},
	{`" cannot be read by "`, wire.DateTimeException, "CANNOT_PARSE_TIMESTAMP"},
	{`" is no (date|timestamp)`, wire.DateTimeException, "CAST_INVALID_INPUT"},
	{`" is no (byte|short|integer|long|float|double|decimal)`, wire.NumberFormatException, "CAST_INVALID_INPUT"},
}

// classify returns an error as Spark would raise it. An unknown one is no AnalysisException, because scripts take that
// for a missing table, and go on to overwrite it.
func classify(err error) *wire.Error {
	if e, ok := errors.AsType[*wire.Error](err); ok {
		return e
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return classifyMistake(e)
	}
	out := &wire.Error{Exception: wire.SparkException, Message: err.Error()}
	var conflict *deltalake.ConflictError
	var mismatch *write.SchemaError
	var mistake *sqltext.MistakeError
	var files *external.FileError
	var failure *duckdb.Error
	switch {
	case errors.As(err, new(*sql.NoTableError)):
		out.Exception, out.Class = wire.AnalysisException, "TABLE_OR_VIEW_NOT_FOUND"
	case errors.Is(err, catalog.ErrNotFound), errors.Is(err, catalog.ErrExists), errors.Is(err, catalog.ErrNotEmpty):
		out.Exception = wire.AnalysisException
	case errors.As(err, new(*deltalake.VersionError)):
		out.Exception, out.Class = wire.AnalysisException, "DELTA_VERSION_NOT_FOUND"
	case errors.As(err, &mistake):
		out.Exception, out.Class = wire.AnalysisException, mistake.Class
	case errors.As(err, new(*lake.NotDeltaError)), errors.As(err, new(*lake.ViewError)):
		out.Exception, out.Class = wire.AnalysisException, "UNSUPPORTED_FEATURE.TABLE_OPERATION"
	case errors.As(err, &files):
		out.Exception, out.Class = wire.AnalysisException, files.Class
	case errors.As(err, &mismatch):
		out.Exception, out.Class = wire.AnalysisException, mismatch.Class
	case errors.As(err, new(*deltalake.ChangedTwiceError)):
		out.Exception, out.Class = wire.UnsupportedException, "DELTA_MULTIPLE_SOURCE_ROW_MATCHING_TARGET_ROW_IN_MERGE"
	case errors.As(err, new(*deltalake.ConstraintError)):
		out.Class = "DELTA_VIOLATE_CONSTRAINT_WITH_VALUES"
	case errors.Is(err, deltalake.ErrNotNullable):
		out.Class = "DELTA_NOT_NULL_CONSTRAINT_VIOLATED"
	case errors.As(err, &conflict):
		out.Exception = "io.delta.exceptions." + conflictExceptions[conflict.Class] + "Exception"
	case errors.Is(err, context.Canceled), errors.As(err, new(*sql.StoppedError)):
		out.Class = "OPERATION_CANCELED"
	case errors.As(err, new(*catalog.DeniedError)), errors.As(err, &failure) && failure.Type == duckdb.ErrorTypePermission:
		out.Class = "INSUFFICIENT_PERMISSIONS"
	case failure != nil:
		for _, f := range rowFailures {
			if regexp.MustCompile(f.pattern).MatchString(failure.Msg) {
				out.Exception, out.Class = f.exception, f.class
				break
			}
		}
	}
	return out
}

func classifyMistake(e *syntax.Error) *wire.Error {
	switch e.Code {
	case syntax.Unexpected, syntax.Unterminated:
		return &wire.Error{Exception: wire.ParseException, Class: "PARSE_SYNTAX_ERROR", Message: e.Message}
	case expr.Unsupported, syntax.Refused, syntax.TooDeep:
		return &wire.Error{Exception: wire.UnsupportedException, Class: "UNSUPPORTED_FEATURE", Message: e.Message}
	}
	return &wire.Error{Exception: wire.AnalysisException, Class: analysisClasses[e.Code], Message: e.Message}
}

// maxErrorBytes keeps an error within the 8 KiB of headers that a client takes. They have it twice, once escaped.
const maxErrorBytes = 1500

// statusOf returns the status from which the client makes an exception. The client does not retry its code.
func statusOf(err error) error {
	if err == nil {
		return nil
	}
	e := classify(err)
	text := e.Error()
	if len(text) > maxErrorBytes {
		text = text[:maxErrorBytes/2] + " ... " + text[len(text)-maxErrorBytes/2:]
	}
	info := &errdetails.ErrorInfo{Reason: string(e.Exception), Domain: "org.apache.spark"}
	info.Metadata = map[string]string{"classes": fmt.Sprintf("[%q, %q]", e.Exception, wire.SparkException)}
	if e.Class != "" {
		info.Metadata["errorClass"] = e.Class
	}
	detailed, err := status.New(codes.Internal, strings.ToValidUTF8(text, "?")).WithDetails(info)
	return cmp.Or(err, detailed.Err())
}
