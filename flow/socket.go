package flow

import (
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/exec"
	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/stream"
)

const takenWhy = "what came is read once, but who sends does not hear that it was taken, and what is under way when the flow stops is lost"

// doorSettings are those of sources that listen at a port.
var doorSettings = []Setting{
	{Name: "address", Type: Text, Required: true, Doc: "where to listen, such as 127.0.0.1:5514"},
	{Name: "protocol", Type: Choice, Choices: []string{"udp", "tcp"}, Doc: "listen by this one alone"},
	{Name: "from", Type: List, Doc: "the networks of senders, such as 10.0.0.0/8. An address that other machines reach needs them, or clients"},
	{Name: "certificate", Type: Text, Doc: "file with the certificate for TLS, on the node that listens"},
	{Name: "key", Type: Text, Doc: "file with the certificate's key"},
	{Name: "clients", Type: Text, Doc: "file with the authorities that vouch for the certificates of senders"},
	{Name: "quota", Type: Text, Doc: "how much may wait on the disk, such as 500MB; 1GB by default. Then senders by TCP wait, and what comes by UDP is lost"},
}

// syslogSource takes what machines and devices tell.
var syslogSource = Source{
	Name: "syslog", Doc: "syslog messages (RFC 3164 and 5424) that come by UDP, TCP or TLS", Timed: true, Ticks: true, Refuses: true, Why: takenWhy,
	Settings: append(doorSettings[:len(doorSettings):len(doorSettings)],
		Setting{Name: "zone", Type: Text, Doc: "time zone of messages that name none, such as Europe/Berlin; UTC by default"},
		Setting{Name: "any", Type: Switch, Doc: "take what is no message for one with the priority 13 and all of it as its text"}),
	Open: func(s *Settings) stream.Source[[]byte] {
		o := s.door()
		if zone := s.Text("zone"); zone != "" {
			if _, err := time.LoadLocation(zone); err != nil {
				s.Fault("zone", "there is no time zone %q: want one such as Europe/Berlin", zone)
			}
			o = append(o, socket.Zone(zone))
		}
		if s.Switch("any") {
			o = append(o, socket.Any())
		}
		return s.quota(socket.Syslog(s.Text("address"), stream.Raw(), o...))
	},
}

// linesSource takes lines, as netcat sends them.
var linesSource = Source{
	Name: "lines", Doc: "lines that come by TCP or UDP, as netcat sends them", Plain: (*Settings).plain, Timed: true, Ticks: true, Refuses: true, Why: takenWhy,
	Settings: append(doorSettings[:len(doorSettings):len(doorSettings)], formatSetting, matchSetting,
		Setting{Name: "acknowledge", Type: Switch, Doc: "answer each line with OK when it is on the disk"}),
	Open: func(s *Settings) stream.Source[[]byte] {
		o := s.door()
		if match := s.match(); match != "" {
			o = append(o, socket.Match(match))
		}
		if s.Switch("acknowledge") {
			o = append(o, socket.Acknowledge())
		}
		return s.quota(socket.Lines(s.Text("address"), stream.Raw(), o...))
	},
}

// door returns the options of who may send.
func (s *Settings) door() (o []socket.Option) {
	if s.Has("protocol") {
		o = append(o, socket.Protocol(s.Text("protocol")))
	}
	if s.Has("from") {
		o = append(o, socket.From(s.List("from")...))
	}
	if s.Has("certificate") || s.Has("key") {
		o = append(o, socket.Certificate(s.Text("certificate"), s.Text("key")))
	}
	if s.Has("clients") {
		o = append(o, socket.Clients(s.Text("clients")))
	}
	return o
}

// quota sets how much may wait on the disk.
func (s *Settings) quota(src stream.Source[[]byte]) stream.Source[[]byte] {
	if s.Has("quota") {
		src.Options["quota"] = s.Text("quota")
	}
	return src
}

// program returns a program with its arguments.
func (s *Settings) program() []string {
	command := s.List("command")
	switch {
	case len(command) != 1 || !strings.Contains(strings.TrimSpace(command[0]), " "):
	case strings.ContainsAny(command[0], "|&;<>$`*'\"\\"):
		s.Fault("command", "no shell reads the command: name one that does, [sh, -c, %q]", command[0])
	default:
		s.Fault("command", "no shell reads the command: give the program and its arguments as a list, [%s]", strings.Join(strings.Fields(command[0]), ", "))
	}
	return command
}

// execSource reads what a command prints.
var execSource = Source{
	Name: "exec", Doc: "lines that a command prints", Plain: (*Settings).plain, Timed: true, Ticks: true, Refuses: true,
	Why: "output is read once, but a command that fails or is stopped with the flow starts from scratch",
	Settings: []Setting{
		{Name: "command", Type: List, Required: true, Doc: "the program and its arguments, such as [journalctl, -f, -o, json]. No shell reads them"},
		{Name: "every", Type: Span, Doc: "how often it runs; without it once, and the flow ends when it ends well"},
		{Name: "folder", Type: Text, Doc: "where it runs; / by default"},
		{Name: "env", Type: Block, Doc: "variables of its environment, such as {TOKEN: \"${secret:NAME}\"}"},
		formatSetting, matchSetting,
	},
	Open: func(s *Settings) stream.Source[[]byte] {
		var o []exec.Option
		command := s.program()
		if s.Has("every") {
			o = append(o, exec.Every(s.Span("every", time.Minute)))
		}
		if s.Has("folder") {
			o = append(o, exec.Folder(s.Text("folder")))
		}
		for name, value := range s.named("env", "variables are names with their values, such as {TZ: UTC}") {
			o = append(o, exec.Env(name, value))
		}
		if match := s.match(); match != "" {
			o = append(o, exec.Match(match))
		}
		return exec.Source(command, stream.Raw(), o...)
	},
}
