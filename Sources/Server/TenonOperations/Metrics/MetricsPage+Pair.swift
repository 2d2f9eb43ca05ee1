import TenonCore
import TenonText
import TenonWire

/// The metrics about the cluster's part in a pair. Only a standby has the series `standby_`.
extension MetricsPage {
    mutating func addPair() {
        let pair = PairState(of: reading.directory, at: status.clock.time)
        page.begin(.gauge, "pair_role", "1 for the cluster's role; `none` without a partner.")
        page.add(pair == nil ? 1 : 0, ["role": "none"])
        for role in Pairing.Role.allCases {
            page.add(pair?.pairing.role == role ? 1 : 0, ["role": role.name])
        }
        page.gauge(
            "pair_term", "The highest term that the cluster knows; 0 without a partner.",
            pair?.newestTerm ?? 0)
        page.gauge(
            "pair_window_open", "1 if the old primary may take writes after a forced promotion.",
            pair?.isWindowOpen == true ? 1 : 0)
        addStandby(pair)
    }

    private mutating func addStandby(_ pair: PairState?) {
        page.begin(
            .gauge, "standby_lag_seconds",
            "Age of the state that a standby shows, including its delay; absent without a copy.")
        if let lag = pair?.lag { page.add(Double(lag.wholeMilliseconds) / 1e3) }
        guard let progress = pair?.progress else { return }
        page.gauge(
            "standby_delay_seconds", "Time by which a standby stays behind on purpose.",
            Double(progress.delay.wholeMilliseconds) / 1e3)
        let began = progress.comparison?.beganAt.wallTime.milliseconds ?? 0
        page.gauge(
            "standby_comparison_timestamp_seconds",
            "Start of a standby's last comparison with the primary; 0 before the first.",
            (began - min(began, status.clock.aheadMilliseconds)) / 1_000)
        page.gauge(
            "standby_differences", "Keys that have differed in this comparison.",
            progress.comparison?.differences ?? 0)
    }
}
