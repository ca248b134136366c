tests:
  - name: codes go beyond an INT
    given:
      guests: [{id: 1}, {id: 2}, {id: 3}, {id: 4}, {id: 5}]
    expect:
      seats:
        - {id: 1, code: 500000000}
        - {id: 2, code: 1000000000}
        - {id: 3, code: 1500000000}
        - {id: 4, code: 2000000000}
        - {id: 5, code: 2500000000}
