tests:
  - name: every line counts, also without a department
    given:
      checkouts:
        - {household_id: 1, department: DELI, category: CHEESES, quantity: 1, amount: 3.50, at: "2017-03-01T23:59:59Z"}
        - {household_id: 1, department: DELI, category: CHEESES, quantity: 2, amount: 7.00, at: "2017-03-02T00:00:00Z"}
        - {household_id: 2, department: "", category: "", quantity: 1, amount: 0.25, at: "2017-03-02T09:00:00Z"}
    expect:
      gold.daily_revenue:
        - {day: "2017-03-01", category: cheeses, quantity: 1, revenue: 3.50}
        - {day: "2017-03-02", category: cheeses, quantity: 2, revenue: 7.00}
        - {day: "2017-03-02", category: unknown, quantity: 1, revenue: 0.25}
      gold.departments:
        - {department: deli, households: 1, lines: 2, revenue: 10.50}
        - {department: unknown, households: 1, lines: 1, revenue: 0.25}
