# Each case has its own clock.
flow: clock
source: {kafka: {topic: in}}
steps:
  - where: CAST(day AS DATE) >= current_date() - 1
  - select: {day: day, today: "CAST(current_date() AS STRING)", at: "unix_seconds(current_timestamp())"}
sink: console
tests:
  - now: 2001-03-01T12:00:00Z
    given: [{day: "2001-02-27"}, {day: "2001-02-28"}]
    expect: [{day: "2001-02-28", today: "2001-03-01", at: 983448000}]
  - now: "2001-03-01T00:30:00+01:00"
    given: [{day: "2001-02-27"}]
    expect: [{day: "2001-02-27", today: "2001-02-28", at: 983403000}]
  - name: without now, the clock is the machine's
    given: [{day: "2001-02-28"}]
    expect: []
