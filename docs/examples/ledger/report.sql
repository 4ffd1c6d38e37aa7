-- The income from fees in minor units, by month and currency. The view includes the archived postings.
SELECT to_char(to_timestamp(at / 1000.0) AT TIME ZONE 'UTC', 'YYYY-MM') AS month, currency, sum(amount) AS fees
FROM ledger.posting
WHERE account = 'fees:' || currency AND amount > 0
GROUP BY month, currency
ORDER BY month, currency;
