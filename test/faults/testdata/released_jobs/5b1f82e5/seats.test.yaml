tests:
  - name: codes are INTs
    given:
      guests: [{id: 1}, {id: 2}, {id: 3}, {id: 4}, {id: 5}]
    expect:
      seats:
        - {id: 1, code: 500000000, type: int}
        - {id: 2, code: 1000000000, type: int}
        - {id: 3, code: 1500000000, type: int}
        - {id: 4, code: 2000000000, type: int}
