-- The columns are in the order of the fields in data.ts. As in the Decree module, money and times are integers, and
-- there are no foreign keys. The fill factors leave room for heap-only updates.
CREATE TABLE warehouse (id int, name text, street1 text, street2 text, city text, state text, zip text, tax int, ytd bigint) WITH (fillfactor = 10);
CREATE TABLE district (w int, id int, name text, street1 text, street2 text, city text, state text, zip text, tax int, ytd bigint, next_order int) WITH (fillfactor = 10);
CREATE TABLE customer (w int, d int, id int, first text, middle text, last text, street1 text, street2 text, city text, state text, zip text, phone text,
  since bigint, credit text, credit_limit bigint, discount int, balance bigint, ytd_payment bigint, payments int, deliveries int, data text) WITH (fillfactor = 80);
CREATE TABLE history (cw int, cd int, c int, w int, d int, paid_at bigint, amount int, data text);
CREATE TABLE orders (w int, d int, id int, c int, entered_at bigint, carrier int, line_count int, all_local bool) WITH (fillfactor = 85);
CREATE TABLE pending (w int, d int, o int);
CREATE TABLE line (w int, d int, o int, n int, item int, supplier int, delivered_at bigint, quantity int, amount int, dist_info text) WITH (fillfactor = 80);
CREATE TABLE item (id int, image int, name text, price int, data text);
CREATE TABLE stock (w int, item int, quantity int, dists text[], ytd int, orders int, remotes int, data text) WITH (fillfactor = 85);
CREATE TABLE ticket (id int, project int, status text, title text, summary text, priority int, assignee int, reporter int, comments int, billable bool, created bigint, updated bigint);
CREATE TABLE person (id int, name text, email text, team text, active bool);
CREATE TABLE account (id int, balance bigint CHECK (balance >= 0)) WITH (fillfactor = 70);
CREATE TABLE entry (id bigint, source int, target int, cents int);
