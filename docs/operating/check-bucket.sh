copy=$(mktemp -d -p /var/tmp) || exit
trap 'rm -rf "$copy"' EXIT
verified=0
export RCLONE_CONFIG=/etc/decree/rclone.conf
recent=$(rclone lsf --files-only --max-age 2h --use-server-modtime --include 'decree-*.gz' backups:) &&
  latest=$(echo "$recent" | sort | tail -n 1) &&
  rclone copy --include "/${latest:-none}*" backups: "$copy" &&
  /opt/decree/bin/decree-client backups "$copy" --verify &&
  verified=$(date +%s)
echo "decree_backup_verified_timestamp_seconds $verified" > /backups/decree-backup.check &&
  mv /backups/decree-backup.check /backups/decree-backup.check.prom &&
  [ "$verified" != 0 ]
