tests:
  - name: a click that comes later joins two sessions
    given:
      clicks:
        - {user: ann, at: "2026-03-01T12:00:00Z"}
        - {user: ann, at: "2026-03-01T12:10:00Z"}
        - {user: ann, at: "2026-03-01T13:00:00Z"}
        - {user: bob, at: "2026-03-01T13:45:00Z"}
        - {user: ann, at: "2026-03-01T12:35:00Z"}
    expect:
      gold.sessions:
        - {user: ann, window_start: "2026-03-01T12:00:00Z", window_end: "2026-03-01T13:30:00Z", clicks: 4}
        - {user: bob, window_start: "2026-03-01T13:45:00Z", window_end: "2026-03-01T14:15:00Z", clicks: 1}
