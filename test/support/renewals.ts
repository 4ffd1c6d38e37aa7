// A module with calendar functions and counters, for the tests of upgrades.
export const RENEWALS = `module renewals;
key plan("app", "plan", id: int): {dueAt: int};
index byDue of plan(dueAt) count();
export program add(id: int): [any] {
  put plan(id) {dueAt: addMonths(time("2024-01-31T09:00:00+01:00"), 3, "Europe/Berlin")};
  return [byDue().count, date((get plan(1))?.dueAt ?? 0, "Europe/Berlin")];
}
`

/** What `add` returns once there are `count` plans. The date is the last day of a shorter month, in summer time. */
export const afterAdding = (count: number) => [count, '2024-04-30T09:00:00+02:00']
