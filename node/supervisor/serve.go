package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"
)

// An object is the body of a response.
type object = map[string]any

// A request has the fields of the SDK's requests. Those that end a task are decoded from body where they are handled.
type request struct {
	body []byte

	Type   string          `json:"type"`
	Key    string          `json:"key"`
	Value  json.RawMessage `json:"value"`
	Name   string          `json:"name"`
	URI    string          `json:"uri"`
	Alias  string          `json:"alias_name"`
	ConnID string          `json:"conn_id"`
	Prefix string          `json:"prefix"`

	DAG          string      `json:"dag_id"`
	Run          string      `json:"run_id"`
	Runs         []string    `json:"run_ids"`
	Task         string      `json:"task_id"`
	Tasks        []string    `json:"task_ids"`
	Group        string      `json:"task_group_id"`
	MapIndex     *int        `json:"map_index"`
	State        string      `json:"state"`
	States       []string    `json:"states"`
	LogicalDate  time.Time   `json:"logical_date"`
	LogicalDates []time.Time `json:"logical_dates"`
	PriorDates   bool        `json:"include_prior_dates"`

	Start     *int      `json:"start"`
	Stop      *int      `json:"stop"`
	Step      int       `json:"step"`
	Offset    int       `json:"offset"`
	Limit     int       `json:"limit"`
	After     time.Time `json:"after"`
	Before    time.Time `json:"before"`
	Ascending bool      `json:"ascending"`

	MappedLength *int      `json:"mapped_length"`
	ExpiresAt    time.Time `json:"expires_at"`
}

// A fatalError stops the task. Any other error of a request is raised in the task.
type fatalError struct{ error }

func okResponse() object { return object{"type": "OKResponse", "ok": true} }

func errorResponse(kind, message string) object {
	return object{"type": "ErrorResponse", "error": kind, "detail": object{"message": message}}
}

// serve starts a process on its work, and answers it until it closes its socket. After an error the process must be
// stopped. Errors of the socket are not reported, because the exit of the process says more.
func (x *session) serve(ctx context.Context, p *forked, o order) error {
	first, err := json.Marshal(o)
	if err != nil {
		return err
	}
	response, err := encodeResponse(0, x.startupDetails(), nil)
	if err != nil {
		return err
	}
	_, err = p.requests.Write(append(withLength(first), withLength(response)...))
	for err == nil {
		var frame []byte
		if frame, err = readFrame(p.requests); err != nil {
			break
		}
		var q request
		if response, err = x.respond(ctx, frame, &q); err != nil {
			return err
		}
		if q.Type == "ResendLoggingFD" {
			_, _, err = p.requests.WriteMsgUnix(withLength(response), syscall.UnixRights(int(p.output.Fd())), nil)
		} else {
			_, err = p.requests.Write(withLength(response))
		}
	}
	if errors.Is(err, errFrameTooLarge) {
		return err
	}
	return nil
}

// respond decodes a frame into q, and returns the frame that answers it.
func (x *session) respond(ctx context.Context, frame []byte, q *request) ([]byte, error) {
	id, body, err := decodeRequest(frame)
	if err == nil {
		q.body, err = body, json.Unmarshal(body, q)
	}
	if err != nil {
		return nil, err
	}
	answer, err := x.handle(ctx, q)
	switch {
	case errors.As(err, new(fatalError)):
		return nil, err
	case err != nil:
		return encodeResponse(id, nil, errorResponse("API_SERVER_ERROR", err.Error()))
	}
	return encodeResponse(id, answer, nil)
}

func (x *session) handle(ctx context.Context, q *request) (any, error) {
	switch q.Type {
	case "SucceedTask", "TaskState", "RetryTask", "RescheduleTask", "DeferTask", "SkipDownstreamTasks", "WeirReport":
		if err := x.record(q); err != nil {
			return nil, fatalError{err}
		}
		return nil, nil
	case "SetRenderedFields", "SetRenderedMapIndex": // only Airflow's UI reads them
		return nil, nil
	case "ResendLoggingFD":
		return object{"type": "SentFDs", "fds": []int{}}, nil
	case "GetTaskRescheduleStartDate":
		return object{"type": "TaskRescheduleStartDate", "start_date": x.try.Began}, nil
	case "ValidateInletsAndOutlets": // Weir has no inactive assets
		return object{"type": "InactiveAssetsResult"}, nil
	case "MaskSecret":
		return x.maskSecret(ctx, q)
	case "GetConnection":
		return x.getConnection(ctx, q)
	case "GetVariable":
		return x.getVariable(ctx, q)
	case "GetVariableKeys":
		return x.variableKeys(ctx, q)
	case "PutVariable", "DeleteVariable":
		return x.changeVariable(ctx, q)
	case "SetXCom", "DeleteXCom":
		return nil, x.xcoms.change(ctx, q)
	case "GetXCom":
		return x.xcoms.one(ctx, q)
	case "GetXComCount", "GetNumberXComs", "GetXComSequenceItem", "GetXComSequenceSlice":
		return x.xcoms.sequence(ctx, q)
	case "WeirXComs":
		return x.xcoms.list(ctx, q)
	case "WeirRuns":
		return x.runs.list(ctx, q)
	case "TriggerDagRun":
		return x.runs.trigger(ctx, q)
	case "GetDag":
		return x.runs.dag(ctx, q)
	case "GetDagRun", "GetDagRunState":
		return x.runs.one(ctx, q)
	case "GetDRCount":
		return x.runs.count(ctx, q)
	case "GetPreviousDagRun":
		return x.runs.previous(ctx, q)
	case "GetPrevSuccessfulDagRun":
		return x.runs.previousSuccess(ctx, &x.try.Run)
	case "GetPreviousTI":
		return x.runs.previousInstance(ctx, q)
	case "GetTICount", "GetTaskStates":
		return x.runs.taskStates(ctx, q)
	case "GetTaskBreadcrumbs":
		return x.runs.breadcrumbs(ctx, q)
	case "GetAssetByName", "GetAssetByUri", "GetAssetsByAlias":
		return x.assets.get(ctx, q)
	case "GetAssetEventByAsset", "GetAssetEventByAssetAlias":
		return x.assets.events(ctx, q)
	}
	if strings.Contains(q.Type, "StateStore") {
		return x.stateStore(ctx, q)
	}
	return nil, fatalError{fmt.Errorf("the task made the request %s, which Weir does not support: see the limits in docs/reference/airflow.md", q.Type)}
}
